/**
 * This folder writes, reads and verifies backup files (`idl/snapshot.x`). A file contains a header, the state items,
 * the records, and a SHA-256 hash. Start reading at `SnapshotFileWriter`, and then `reader.ts`.
 */
import { createHash } from "node:crypto";
import { ItemRun } from "../record-format/item-run.ts";
import { encodeHeader, type SnapshotAbout } from "./header.ts";
import { SnapshotTally } from "./tally.ts";

/**
 * Encodes a snapshot file (`idl/snapshot.x`) piece by piece. It verifies its input, because a damaged backup would
 * otherwise go unnoticed until it is needed.
 */
export class SnapshotFileWriter {
  readonly tally: SnapshotTally;
  private readonly about: SnapshotAbout;
  private readonly hash = createHash("sha256");

  constructor(about: SnapshotAbout) {
    this.about = about;
    this.tally = new SnapshotTally(about);
  }

  /** Returns the header, which must be written first. */
  header(): Uint8Array {
    return this.hashed(encodeHeader(this.about));
  }

  /**
   * Encodes the next items. All state items must come before the first record.
   * @throws SnapshotPartError
   */
  items(items: readonly Uint8Array[]): Uint8Array {
    return this.run(ItemRun.of(items));
  }

  /**
   * Like `items`, for items that are already encoded. It returns the bytes of `run`.
   * @throws SnapshotPartError
   */
  run(run: ItemRun): Uint8Array {
    this.tally.addRun(run);
    return this.hashed(run.bytes);
  }

  /**
   * Returns the hash that ends the file.
   * @throws SnapshotPartError if the items do not match the header
   */
  end(): Uint8Array {
    this.tally.requireWhole();
    return this.hash.digest();
  }

  private hashed(bytes: Uint8Array): Uint8Array {
    this.hash.update(bytes);
    return bytes;
  }
}
