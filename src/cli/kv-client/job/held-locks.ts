/** Passes the locks that a job runs under to each `kv_client` in that job. */

import { KV_KEY_MAX } from "../../../kv/gen/kv.ts";
import { lockOf, looksLikePlace, placeOf } from "../../../kv/protocol/lease.ts";

/**
 * The environment variable that lists the keys of all locks that a job runs under, in hex and separated by commas.
 * SUNDIAL_PLACE has only the innermost lock, as display text.
 */
const VARIABLE = "SUNDIAL_JOB_LOCKS";

/** Returns the holder's key (its place) for each lock that this process runs under. */
export function heldPlaces(): Buffer[] {
  return listedKeys().filter((key) => key.length <= KV_KEY_MAX);
}

/** Returns the environment variable that tells a job its locks: those of this process, plus the lock key `place`. */
export function heldLocksVariable(place: Buffer, limit: number = 1): Record<string, string> {
  const keys = [...listedKeys(), ...(limit > 1 ? [stopperBefore(place)] : []), place];
  return { [VARIABLE]: keys.map((key) => key.toString("hex")).join(",") };
}

function listedKeys(): Buffer[] {
  const words = process.env[VARIABLE]?.split(",") ?? [];
  return words.map((word) => Buffer.from(word, "hex")).filter(looksLikePlace);
}

/**
 * Returns a key that stops releases 0.5.0 and 1.0.0 from deleting the holders ahead of `place` (ADR 58). They read each
 * listed key in a range before they delete anything. This key sorts just before `place`, and is too long to be read.
 */
function stopperBefore(place: Buffer): Buffer {
  const name = lockOf(place);
  const number = Number.parseInt(place.toString("latin1", name.length + 1), 16);
  return placeOf(Buffer.concat([placeOf(name, number - 1)], KV_KEY_MAX), 0);
}
