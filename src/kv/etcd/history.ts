import { KvStatus } from "../gen/kv.ts";
import type { ChangeFeed } from "./change-feed.ts";
import { hasCode, Refused } from "./errors.ts";
import { type EtcdRevision, revisionsFrom, type WatchParts } from "./revisions.ts";
import type { WatchAnswer } from "./watch-answer.ts";

/** For each watch that is behind, etcd reads all later revisions into its memory. */
const RUNNING_PASSES_MAX = 3;
/** This includes the paused passes, each of which keeps a message in memory. */
const PASSES_MAX = 6;
/** A paused pass ends if no call has used it for this long. */
const IDLE_MS = 30_000;
const TOO_MANY = "too many watchers are catching up with etcd's history; retry later";

interface Rider {
  readonly answer: WatchAnswer;
  readonly feed: Pick<ChangeFeed, "after">;
  leave(failure?: unknown): void;
}

/**
 * One watch of etcd that runs through old revisions. A message from etcd can fill many answers, so the pass keeps its
 * latest message, and pauses until a call needs the next one.
 */
interface Pass {
  readonly withPrevious: boolean;
  readonly riders: Set<Rider>;
  readonly end: AbortController;
  /** The revisions of the latest message: all after `after`, up to `through`. */
  latest: readonly EtcdRevision[];
  after: number;
  through: number;
  usedMs: number;
  /** When the pass started to wait for its next message. */
  waitingSinceMs: number;
  resume: () => void;
}

/** Changes that are older than a feed has. Calls share a pass that has not come to their revision yet. */
export class EtcdHistory {
  private readonly parts: WatchParts;
  private readonly passes = new Set<Pass>();
  /** How long a pass may wait for a message, even if its calls time out. */
  private patienceMs = 0;

  constructor(parts: WatchParts) {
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
      pass.usedMs = this.parts.etcd.clock.nowMs();
      if (answer.next <= pass.through) {
        for (const revision of pass.latest) answer.add(revision);
        answer.skipThrough(pass.through);
        continue;
      }
      const failure = await this.ride(pass, answer, feed, signal);
      // The pass may have been at an older revision than this call needs.
      const isOfOthers = hasCode(failure, "COMPACTED") && answer.next > pass.through + 1;
      if (failure !== undefined && !isOfOthers) throw failure;
    }
  }

  /** Ends the passes that are not used any more. */
  sweep(): void {
    const nowMs = this.parts.etcd.clock.nowMs();
    for (const pass of this.passes)
      if (pass.riders.size === 0 && nowMs - pass.usedMs > IDLE_MS) this.drop(pass);
  }

  /** Ends all passes. The calls that are using them fail with `failure`, or start over if there is none. */
  clear(failure?: Refused): void {
    for (const pass of this.passes) this.drop(pass, failure);
  }

  /** Resolves when the call leaves the pass, with the failure if there was one. */
  private ride(pass: Pass, answer: WatchAnswer, feed: Rider["feed"], signal: AbortSignal): Promise<unknown> {
    return new Promise((resolve) => {
      const leave = (failure?: unknown): void => {
        pass.riders.delete(rider);
        signal.removeEventListener("abort", giveUp);
        resolve(failure);
      };
      const giveUp = (): void => {
        leave();
        pass.usedMs = this.parts.etcd.clock.nowMs();
        const waitedMs = pass.usedMs - pass.waitingSinceMs;
        if (pass.riders.size > 0 || waitedMs < this.patienceMs) return;
        // The member may hang, so the next call gets a new stream. That stream gets longer, in case the link is slow.
        this.patienceMs = 2 * waitedMs;
        this.drop(pass);
      };
      const rider = { answer, feed, leave };
      pass.riders.add(rider);
      signal.addEventListener("abort", giveUp);
      pass.resume();
    });
  }

  private passFor(next: number, withPrevious: boolean): Pass {
    const all = [...this.passes];
    const [nearest] = all
      .filter((pass) => pass.withPrevious === withPrevious && pass.after < next)
      .filter((pass) => next <= pass.through || !pass.end.signal.aborted)
      .sort((a, b) => b.through - a.through);
    const paused = all.filter(({ riders }) => riders.size === 0).sort((a, b) => a.usedMs - b.usedMs);
    const isBusy = all.length - paused.length >= RUNNING_PASSES_MAX;
    if (nearest !== undefined && (next <= nearest.through + 1 || isBusy)) return nearest;
    if (isBusy) throw new Refused(KvStatus.KV_BUSY, TOO_MANY);
    if (all.length === PASSES_MAX) this.drop(paused[0]!);
    const pass: Pass = {
      withPrevious,
      riders: new Set(),
      end: new AbortController(),
      latest: [],
      after: next - 1,
      through: next - 1,
      usedMs: 0,
      waitingSinceMs: this.parts.etcd.clock.nowMs(),
      resume: () => {},
    };
    this.passes.add(pass);
    this.run(pass).catch((error: unknown) => this.drop(pass, error));
    return pass;
  }

  private run(pass: Pass): Promise<void> {
    const { etcd } = this.parts;
    return etcd.persist(etcd.newCall(), "watch", async (connection, envelope) => {
      const query = { after: pass.through, withPrevious: pass.withPrevious, signal: pass.end.signal };
      for await (const revisions of revisionsFrom(connection, envelope, this.parts, query)) {
        if (revisions.length === 0) continue;
        pass.latest = revisions;
        pass.after = pass.through;
        pass.through = revisions.at(-1)!.revision;
        pass.usedMs = etcd.clock.nowMs();
        this.patienceMs = 2 * (pass.usedMs - pass.waitingSinceMs);
        const hasReachedFeed = [...pass.riders].every(({ feed }) => pass.through >= feed.after);
        for (const { answer, feed, leave } of pass.riders) {
          for (const revision of revisions) answer.add(revision);
          if (answer.hasNews || answer.next > feed.after) leave();
        }
        if (hasReachedFeed) return pass.end.abort();
        if (pass.riders.size === 0)
          await new Promise<void>((resolve) => {
            pass.resume = resolve;
          });
        pass.waitingSinceMs = etcd.clock.nowMs();
      }
    });
  }

  private drop(pass: Pass, failure?: unknown): void {
    this.passes.delete(pass);
    pass.end.abort();
    pass.resume();
    for (const rider of pass.riders) rider.leave(failure);
  }
}
