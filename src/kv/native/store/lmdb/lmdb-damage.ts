import { StoreDamagedError } from "../format/errors.ts";

/** LMDB errors that indicate a damaged file, directly or indirectly (lmdb.h, "Return Codes"). */
const DAMAGE_CODES: ReadonlySet<unknown> = new Set([
  -30797, // MDB_PAGE_NOTFOUND
  -30796, // MDB_CORRUPTED
  -30795, // MDB_PANIC
  -30794, // MDB_VERSION_MISMATCH
  -30793, // MDB_INVALID
  -30784, // MDB_INCOMPATIBLE
  -30782, // MDB_BAD_TXN
  -30781, // MDB_BAD_VALSIZE
]);
/** Matches the error, which has no code, that the lmdb package throws when it reads a key of an invalid size. */
const BAD_KEY = /^Invalid key size/;

/** @throws StoreDamagedError in place of what LMDB throws when it finds damage */
export function orDamaged<T>(path: string, revision: number | null, read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    const isDamage = DAMAGE_CODES.has((error as { code?: unknown }).code) || BAD_KEY.test(error.message);
    if (!isDamage) throw error;
    throw new StoreDamagedError(path, revision, `LMDB cannot read it: ${error.message}`);
  }
}
