import { createHash } from "node:crypto";
import { closeSync, openSync, readdirSync, readFileSync, readSync, statSync, writeSync } from "node:fs";
import { join } from "node:path";

/** Turns one bit of a file over; again, and it is as before. */
export function flipBit(path: string, offset: number, bit: number): void {
  const file = openSync(path, "r+");
  const byte = Buffer.alloc(1);
  readSync(file, byte, 0, 1, offset);
  byte[0]! ^= 1 << bit;
  writeSync(file, byte, 0, 1, offset);
  closeSync(file);
}

/** The SHA-1 of each regular file below a directory, by its path in it. */
export function digests(directory: string): Record<string, string> {
  const names = readdirSync(directory, { recursive: true, encoding: "utf8" }).sort();
  const files = names.filter((name) => statSync(join(directory, name)).isFile());
  return Object.fromEntries(
    files.map((name) => [
      name,
      createHash("sha1")
        .update(readFileSync(join(directory, name)))
        .digest("hex"),
    ]),
  );
}
