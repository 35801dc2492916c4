/** The times and authors of all revisions, as a plain list. */
import { KvAuthorKind } from "../../../../src/kv/gen/kv.ts";
import type { Command } from "../../../../src/kv/native/state/command.ts";

interface StampedWrite {
  readonly index: number;
  /** The store's revision after the write. */
  readonly revision: number;
  /** The cluster's time after the write. It is less than before only if a wrong clock was corrected. */
  readonly timeMs: number;
  readonly author: KvAuthorKind;
}

export class ModelStamps {
  private readonly writes: StampedWrite[] = [];
  /** The position in `writes` of the write that created a revision. */
  private readonly positions = new Map<number, number>();

  /** @param before  the store's revision before the write */
  add({ clockMs, args }: Command, before: number, write: Omit<StampedWrite, "author">): void {
    if (clockMs === undefined) return;
    const isExpiry = "onlyLate" in args && args.onlyLate;
    // The simulated clients have no certificates.
    const author = isExpiry ? KvAuthorKind.KV_AUTHOR_EXPIRY : KvAuthorKind.KV_AUTHOR_UNKNOWN;
    for (let revision = before + 1; revision <= write.revision; revision++)
      this.positions.set(revision, this.writes.length);
    this.writes.push({ ...write, author });
  }

  /** Returns the kind of author of a revision, or undefined if it has no stamp. */
  authorOf(revision: number): KvAuthorKind | undefined {
    return this.writes[this.positions.get(revision) ?? -1]?.author;
  }

  /** Returns the time of each revision as of a log entry: the lowest time that the cluster has had since. */
  timesAsOf(index: number): (revision: number) => number | undefined {
    const times = this.writes.filter((write) => write.index <= index).map(({ timeMs }) => timeMs);
    for (let at = times.length - 2; at >= 0; at--) times[at] = Math.min(times[at]!, times[at + 1]!);
    return (revision) => times[this.positions.get(revision) ?? -1];
  }
}
