import { checksumOf } from "../../record-format/record-codec.ts";
import { COLD_ROUND_BYTES } from "../policy.ts";
import type { ColdReads } from "./cold/cold-reads.ts";
import { BACKGROUND } from "./cold/disk-queue.ts";
import { StoreDamagedError } from "./format/errors.ts";

/** The records that a commit removes, with the XOR of their checksums and their total size. */
export interface Removal {
  readonly removed: number[];
  removedXor: number;
  removedBytes: number;
}

/**
 * Reads the records that are about to be removed, and loads the pages that the commit needs. Rejects with
 * StoreDamagedError.
 * @param missingUntil records up to this revision may already have been removed
 */
export async function prepareRemoval(
  records: ColdReads,
  obsolete: Iterable<number>,
  missingUntil: number,
): Promise<Removal> {
  const removal: Removal = { removed: [], removedXor: 0, removedBytes: 0 };
  const revisions = [...obsolete];
  // In this order, the records of one page are loaded together.
  if (records.isCold) revisions.sort((a, b) => a - b);
  let next = 0;
  const readUntil = (limitBytes: number): void => {
    records.expect(() => revisions);
    for (; next < revisions.length && removal.removedBytes < limitBytes; next++) {
      const revision = revisions[next]!;
      const item = records.view(revision);
      if (item === undefined && revision > missingUntil)
        throw new StoreDamagedError(records.path, revision, "the record is missing");
      if (item === undefined) continue;
      removal.removed.push(revision);
      removal.removedXor ^= checksumOf(item);
      removal.removedBytes += item.length;
    }
  };
  // Read in parts, because a read keeps all the records that were loaded for it.
  while (next < revisions.length) {
    const limitBytes = removal.removedBytes + COLD_ROUND_BYTES;
    await records.read(BACKGROUND, () => readUntil(limitBytes));
  }
  if (records.isCold && removal.removed.length > 0) await records.loadForRemoval(removal.removed);
  return removal;
}
