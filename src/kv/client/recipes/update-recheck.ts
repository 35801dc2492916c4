/** Repeats a commit that failed because of changes that the callback cannot see, such as lock entries (rule 16.2). */
import { toLatin1 } from "../../protocol/model/latin1.ts";
import type { KvCallOptions } from "../arguments/call-options.ts";
import { hasCode } from "../calls/try-failure.ts";
import type { Store } from "./store.ts";
import { bytesOf, type Commit, commit, type Footprint, type RangeRead } from "./update-commit.ts";

/** After this many repetitions, the failure counts as a conflict, so that the update pauses and eventually warns. */
const RECHECKS_MAX = 8;

/** Like `commit`, but tries again while the keys and ranges still have the contents that the callback saw. */
export async function commitWithRechecks(
  store: Store,
  footprint: Footprint,
  revision: number,
  limits: () => KvCallOptions,
): Promise<Commit> {
  let result = await commit(store.core, footprint, revision, limits);
  for (let rechecks = 0; rechecks < RECHECKS_MAX && mayBeRangeConflict(footprint, result); rechecks++) {
    const confirmed = await confirmRanges(store, footprint.ranges, limits);
    if (confirmed === undefined) break;
    result = await commit(store.core, footprint, confirmed, limits);
  }
  return result;
}

function mayBeRangeConflict({ reads, ranges }: Footprint, { isApplied, snapshot }: Commit): boolean {
  if (isApplied || ranges.length === 0) return false;
  return [...(snapshot?.keys ?? [])].every(
    ([name, version]) => version?.modRevision === reads.get(name)?.modRevision,
  );
}

/** Returns the latest revision if the ranges have the same contents there, and otherwise undefined. */
async function confirmRanges(
  store: Store,
  ranges: readonly RangeRead[],
  limits: () => KvCallOptions,
): Promise<number | undefined> {
  let revision: number | undefined;
  try {
    for (const { start, end, modRevisions } of ranges) {
      let count = 0;
      for await (const page of store.entries({
        withLocks: true,
        start: bytesOf(start),
        end: bytesOf(end),
        revision,
        ...limits(),
      })) {
        const entries = page.entries.filter(({ isLock }) => !isLock);
        if (entries.some(({ key, modRevision }) => modRevisions.get(toLatin1(key)) !== modRevision))
          return undefined;
        count += entries.length;
        revision ??= page.revision;
      }
      if (count !== modRevisions.size) return undefined;
    }
    return revision;
  } catch (error) {
    if (hasCode(error, "COMPACTED", "FUTURE_REVISION")) return undefined;
    throw error;
  }
}
