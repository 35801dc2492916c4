/** The recorded states of this folder, which README.md describes. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "../../../support/child-programs.ts";
import { type Seat, seatsFrom9001 } from "../../../support/real-cluster.ts";
import { scratchDirectory } from "../../../support/scratch-directory.ts";
import { unpack } from "../archive.ts";

export const STATES: string = join(ROOT, "test", "system", "released", "states");

/** Unpacks a state into a new directory, and returns that directory. */
export async function unpackState(name: string, directory: string = scratchDirectory()): Promise<string> {
  await unpack(join(STATES, `${name}.tar.br`), directory);
  return directory;
}

/** Unpacks the data directory of a single server. Its port is fixed, so running it needs a network namespace. */
export async function seatOf(name: string): Promise<Seat> {
  return seatsFrom9001(1, await unpackState(name))[0]!;
}

/** Reads the expected contents of a state. */
export function expectedOf<Expected>(name: string): Expected {
  return JSON.parse(readFileSync(join(STATES, `${name}.json`), "utf8"));
}
