import { KvStatus } from "../gen/kv.ts";
import type { ChangeFeed } from "./change-feed.ts";
import { hasCode, Refused } from "./errors.ts";
import type { EtcdParts } from "./reader.ts";
import { revisionsFrom } from "./revisions.ts";
import type { WatchAnswer } from "./watch-answer.ts";

/** For each watch that is behind, etcd reads all later revisions into its memory. */
const PASSES_MAX = 3;
const TOO_MANY = "too many watchers are catching up with etcd's history; retry later";

interface Rider {
  readonly answer: WatchAnswer;
  readonly feed: Pick<ChangeFeed, "after">;
  leave(failure?: unknown): void;
}

/** One watch of etcd that runs through old revisions. */
interface Pass {
  readonly withPrevious: boolean;
  readonly riders: Set<Rider>;
  readonly end: AbortController;
  through: number;
}

/** Changes that are older than a feed has. Calls share a pass that has not come to their revision yet. */
export class EtcdHistory {
  private readonly parts: EtcdParts;
  private readonly passes = new Set<Pass>();

  constructor(parts: EtcdParts) {
    this.parts = parts;
  }

  /**
   * Adds revisions to the answer until it has news, the feed has the rest, or `signal` is aborted.
   * @throws Refused (the promise)
   */
  async read(
    answer: WatchAnswer,
    feed: Rider["feed"],
    withPrevious: boolean,
    signal: AbortSignal,
  ): Promise<void> {
    while (!signal.aborted && !answer.hasNews && answer.next <= feed.after) {
      const pass = this.passFor(answer.next, withPrevious);
      const failure = await new Promise((resolve) => {
        const leave = (why?: unknown): void => {
          pass.riders.delete(rider);
          if (pass.riders.size === 0 && this.passes.delete(pass)) pass.end.abort();
          resolve(why);
        };
        const rider = { answer, feed, leave };
        pass.riders.add(rider);
        signal.addEventListener("abort", () => leave());
      });
      // The pass may have been at an older revision than this call needs.
      const isOfOthers = hasCode(failure, "COMPACTED") && answer.next > pass.through + 1;
      if (failure !== undefined && !isOfOthers) throw failure;
    }
  }

  private passFor(next: number, withPrevious: boolean): Pass {
    const before = [...this.passes].filter(
      (pass) => pass.withPrevious === withPrevious && pass.through < next,
    );
    const [nearest] = before.sort((a, b) => b.through - a.through);
    if (nearest !== undefined && (nearest.through === next - 1 || this.passes.size === PASSES_MAX))
      return nearest;
    if (this.passes.size === PASSES_MAX) throw new Refused(KvStatus.KV_BUSY, TOO_MANY);
    const pass: Pass = { withPrevious, riders: new Set(), end: new AbortController(), through: next - 1 };
    this.passes.add(pass);
    this.run(pass).catch((error: unknown) => {
      for (const rider of pass.riders) rider.leave(error);
    });
    return pass;
  }

  private run(pass: Pass): Promise<void> {
    const { etcd, rights } = this.parts;
    return etcd.persist(etcd.newCall(), "repeatable", async (endpoint, envelope) => {
      const query = { after: pass.through, withPrevious: pass.withPrevious, signal: pass.end.signal };
      for await (const revisions of revisionsFrom(endpoint, envelope, rights, query)) {
        pass.through = revisions.at(-1)?.revision ?? pass.through;
        for (const { answer, feed, leave } of pass.riders) {
          for (const revision of revisions) answer.add(revision);
          if (answer.hasNews || answer.next > feed.after) leave();
        }
      }
    });
  }
}
