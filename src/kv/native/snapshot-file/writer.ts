import { createHash } from "node:crypto";
import { XdrWriter } from "../../../xdr/index.ts";
import { snapshotItemCodec } from "../../gen/snapshot.ts";
import { encodeHeader, type SnapshotAbout } from "./header.ts";
import { SnapshotTally } from "./tally.ts";

/**
 * Makes the bytes of a snapshot file (`idl/snapshot.x`), piece by piece, and checks what goes in: a file that
 * is damaged from the start would be found out when it is needed.
 */
export class SnapshotFileWriter {
  readonly tally: SnapshotTally;
  private readonly about: SnapshotAbout;
  private readonly hash = createHash("sha256");

  constructor(about: SnapshotAbout) {
    this.about = about;
    this.tally = new SnapshotTally(about);
  }

  /** What the file begins with. */
  header(): Uint8Array {
    return this.hashed(encodeHeader(this.about));
  }

  /**
   * The next sessions, or records when there were all sessions.
   * @throws SnapshotPartError
   */
  items(items: readonly Uint8Array[]): Uint8Array {
    const writer = new XdrWriter();
    for (const item of items) {
      this.tally.add(item);
      snapshotItemCodec.encode(writer, item);
    }
    return this.hashed(writer.view());
  }

  /**
   * What the file ends with.
   * @throws SnapshotPartError when the items are not those that were announced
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
