/** Finds the oldest version of a key. It can be older than the retained history, because a compaction keeps current values. */
import type { TimePeriod } from "../../../base/time-period.ts";
import { keyAfter } from "../arguments/key-value-bytes.ts";
import { KvError } from "../errors.ts";
import type { KvClient } from "../kv-client.ts";

type Reader = Pick<KvClient, "entry" | "entries" | "history" | "stamps">;

/** The last version that a key's history lists. */
export interface OldestVersion {
  readonly modRevision: number;
  /** When the version was written, or undefined if that is unknown. */
  readonly time: Date | undefined;
  /** A revision that is not compacted, and at which the key had this version. */
  readonly readableAt: number;
}

/** Returns undefined if the key did not exist at the start of the retained history. It takes a few dozen small reads. */
export async function oldestVersion(
  kv: Reader,
  key: Uint8Array,
  serializable: boolean | undefined,
): Promise<OldestVersion | undefined> {
  let { revision } = (await kv.entries({ start: key, end: keyAfter(key), serializable }).next()).value!;
  for (;;) {
    const { changes, next } = (await kv.history(key, { revision, limit: 1, serializable }).next()).value!;
    const [version] = changes;
    if (version === undefined) return undefined;
    if (next === undefined) {
      const [stamp] = await kv.stamps([version], { serializable });
      return { modRevision: version.modRevision, time: stamp!.time, readableAt: revision };
    }
    revision = await firstReadable(kv, key, next, serializable);
  }
}

/** Whether a revision is the version's own, or a time starts at the millisecond in which the version was written. */
export function isNamedBy({ modRevision, time }: OldestVersion, given: number | TimePeriod): boolean {
  return typeof given === "number" ? given === modRevision : given.startMs === time?.getTime();
}

/**
 * Bisects for the start of the readable revisions that end with `readable`. A restore skips revisions, so there may be
 * readable revisions before the result too.
 */
async function firstReadable(
  kv: Reader,
  key: Uint8Array,
  readable: number,
  serializable: boolean | undefined,
): Promise<number> {
  let low = 1;
  let high = readable;
  while (low < high) {
    const revision = low + Math.floor((high - low) / 2);
    try {
      await kv.entry(key, { revision, serializable });
      high = revision;
    } catch (error) {
      if (!(error instanceof KvError && error.code === "COMPACTED")) throw error;
      low = revision + 1;
    }
  }
  return high;
}
