import { closeSync, openSync, readSync, writeFileSync, writeSync } from "node:fs";
import { constants } from "node:os";
import { buildLibrary, type Preloaded } from "./preloaded.ts";

const WORD_BYTES = 8;
/** The order is that of tampering.c. */
const FIELDS = ["clockOffsetS", "syncDelayMs", "syncErrno", "syncsDisturbed"] as const;
type Field = (typeof FIELDS)[number];

/**
 * What a program is told about the time of day and its disk, changed while it runs. A library of ours does it:
 * libfaketime reads its file again for each look at the clock, or too late, and strace slows everything.
 */
export class Tampering implements Preloaded {
  readonly library: string;
  private readonly path: string;

  /** @throws Error when there is no gcc */
  static buildLibrary(directory: string): string {
    return buildLibrary(new URL("tampering.c", import.meta.url), directory);
  }

  /** @param path  a file for this program alone */
  constructor(library: string, path: string) {
    this.library = library;
    this.path = path;
    writeFileSync(path, Buffer.alloc(FIELDS.length * WORD_BYTES));
  }

  get variables(): Readonly<Record<string, string>> {
    return { SUNDIAL_TAMPERING: this.path };
  }

  /** The time of day is so many seconds from the right one. */
  set clockOffsetS(seconds: number) {
    this.write("clockOffsetS", seconds);
  }

  /** So long each sync of a file, and each write with O_DSYNC, takes at least. */
  set syncDelayMs(delayMs: number) {
    this.write("syncDelayMs", delayMs);
  }

  /** Whether each sync of a file, and each write with O_DSYNC, fails with EIO. */
  set syncFails(fails: boolean) {
    this.write("syncErrno", fails ? constants.errno.EIO : 0);
  }

  /** How many syncs were slow or failed because of this. */
  get syncsDisturbed(): number {
    const file = openSync(this.path, "r");
    const word = Buffer.alloc(WORD_BYTES);
    readSync(file, word, 0, WORD_BYTES, positionOf("syncsDisturbed"));
    closeSync(file);
    return Number(word.readBigInt64LE());
  }

  private write(field: Field, value: number): void {
    const word = Buffer.alloc(WORD_BYTES);
    word.writeBigInt64LE(BigInt(value));
    const file = openSync(this.path, "r+");
    writeSync(file, word, 0, WORD_BYTES, positionOf(field));
    closeSync(file);
  }
}

function positionOf(field: Field): number {
  return FIELDS.indexOf(field) * WORD_BYTES;
}
