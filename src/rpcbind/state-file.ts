import { mkdirSync } from "node:fs";
import { readFile, rename, rm, writeFile } from "node:fs/promises";
import { dirname } from "node:path";
import { type Rpcblist, rpcblistPtrCodec } from "../oncrpc/gen/rpcbind.ts";
import { linked, listOf } from "../oncrpc/rpcbind/linked-list.ts";
import { decodeXdr, encodeXdr, XdrError } from "../xdr/index.ts";
import { UNKNOWN } from "./owner.ts";
import type { Entry } from "./registry.ts";

/*
 * Saves registrations across restarts, because running programs do not register again. The file contains the result of
 * RPCBPROC_DUMP, like the standard rpcbind's `rpcbind.xdr`.
 */

/** The suffix of a second file that repeats the entries with unverified owners. The main format cannot mark them. */
const UNVERIFIED = ".unverified";

/**
 * Writes the state file, readable only by its owner.
 * @throws Error from the file system
 */
export async function saveState(path: string, entries: readonly Entry[]): Promise<void> {
  await rm(path + UNVERIFIED, { force: true });
  await writeEntries(path, entries);
  const unverified = entries.filter(({ owner }) => !owner.isProven);
  if (unverified.length > 0) await writeEntries(path + UNVERIFIED, unverified);
}

async function writeEntries(path: string, entries: readonly Entry[]): Promise<void> {
  const list = linked(entries, ({ prog, vers, netid, address, owner }, rpcbNext: Rpcblist | null) => ({
    rpcbMap: { rProg: prog, rVers: vers, rNetid: netid, rAddr: address, rOwner: owner.name },
    rpcbNext,
  }));
  mkdirSync(dirname(path), { recursive: true });
  const unfinished = `${path}.new`;
  try {
    await writeFile(unfinished, encodeXdr(rpcblistPtrCodec, list), { mode: 0o600 });
    await rename(unfinished, path);
  } catch (error) {
    await rm(unfinished, { force: true });
    throw error;
  }
}

/**
 * Reads the file; a missing file counts as empty. A named owner is treated as verified unless it was saved
 * as unverified, which is the safe choice.
 *
 * @throws Error when it cannot be read, or is not a valid state file
 */
export async function loadState(path: string): Promise<Entry[]> {
  const entries = await readEntries(path);
  // Treat a damaged `.unverified` file as empty, so that the registrations in the main file are still loaded.
  const listed = await readEntries(path + UNVERIFIED).catch(() => []);
  const unverified = new Set(listed.map((entry) => JSON.stringify(entry)));
  return entries.map((entry) =>
    unverified.has(JSON.stringify(entry)) ? { ...entry, owner: { ...entry.owner, isProven: false } } : entry,
  );
}

async function readEntries(path: string): Promise<Entry[]> {
  let bytes: Uint8Array;
  try {
    bytes = await readFile(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return [];
    throw error;
  }
  try {
    return listOf(
      decodeXdr(rpcblistPtrCodec, bytes),
      ({ rpcbMap: map }) => ({
        prog: map.rProg,
        vers: map.rVers,
        netid: map.rNetid,
        address: map.rAddr,
        owner: { name: map.rOwner, isProven: map.rOwner !== UNKNOWN.name },
      }),
      ({ rpcbNext }) => rpcbNext,
    );
  } catch (error) {
    if (!(error instanceof XdrError)) throw error;
    // Move the file aside. It may hold someone else's data, which the next save would overwrite.
    const aside = `${path}.unreadable`;
    await rename(path, aside);
    throw new Error(`${path} is not a valid state file: ${error.message}; it was renamed to ${aside}`, {
      cause: error,
    });
  }
}
