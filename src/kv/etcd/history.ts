import { KvStatus } from "../gen/kv.ts";
import type { ResourceUse } from "../protocol/resources.ts";
import type { ChangeFeed } from "./change-feed.ts";
import { hasCode, Refused } from "./errors.ts";
import { WINDOW_BYTES } from "./http2-connect.ts";
import { PASS_IDLE_MS, PASSES_MAX, RUNNING_PASSES_MAX } from "./policy.ts";
import { type EtcdRevision, memoryOf } from "./revision-collector.ts";
import { revisionsFrom, type WatchParts } from "./revisions.ts";
import type { WatchAnswer } from "./watch-answer.ts";

const TOO_MANY = "too many watchers are catching up with etcd's history; retry later";

interface Subscriber {
  readonly answer: WatchAnswer;
  readonly feed: Pick<ChangeFeed, "after">;
  leave(failure?: unknown): void;
}

/**
 * A catch-up watch: an etcd watch that passes through old revisions. A batch of them can fill many responses, so
 * the pass keeps its latest batch, and pauses until a call needs the next one.
 */
interface Pass {
  readonly withPrevious: boolean;
  readonly subscribers: Set<Subscriber>;
  readonly end: AbortController;
  /** The revisions of the latest batch: all after `after`, up to `through`. */
  latest: readonly EtcdRevision[];
  latestBytes: number;
  after: number;
  through: number;
  usedMs: number;
  /** When this catch-up watch started to wait for its next message from etcd. */
  waitingSinceMs: number;
  resume: () => void;
}

/**
 * Serves changes that are too old for a `ChangeFeed`. Calls share a catch-up watch that has not passed their revision.
 */
export class EtcdHistory {
  private readonly parts: WatchParts;
  private readonly passes = new Set<Pass>();
  /** How long a catch-up watch may wait for a message, even if the calls that use it time out. */
  private patienceMs = 0;
  private refusals = 0;

  constructor(parts: WatchParts) {
    this.parts = parts;
  }

  get use(): ResourceUse {
    const running = [...this.passes].filter(({ subscribers }) => subscribers.size > 0);
    return { used: running.length, limit: RUNNING_PASSES_MAX, refusals: this.refusals };
  }

  /** The memory of the catch-up watches. An open stream also buffers what etcd sends next. */
  get keptBytes(): number {
    let bytes = 0;
    for (const { latestBytes, end } of this.passes)
      bytes += end.signal.aborted ? latestBytes : latestBytes + WINDOW_BYTES;
    return bytes;
  }

  /** Ends paused catch-up watches while memory is short. The most recently used one stays, so that its watcher progresses. */
  shrink(isShort: () => boolean): void {
    const older = [...this.passes].sort((a, b) => a.usedMs - b.usedMs).slice(0, -1);
    for (const pass of older) if (pass.subscribers.size === 0 && isShort()) this.drop(pass);
  }

  /**
   * Adds old revisions to `answer` until it has events to return, it has caught up with `feed`, or `signal` is aborted.
   * Rejects with `Refused`.
   */
  async read(
    answer: WatchAnswer,
    feed: Subscriber["feed"],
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
      const failure = await this.subscribe(pass, answer, feed, signal);
      // Ignore a compaction error if the shared catch-up watch was at an older revision than this call needs.
      const affectsOnlyOthers = hasCode(failure, "COMPACTED") && answer.next > pass.through + 1;
      if (failure !== undefined && !affectsOnlyOthers) throw failure;
    }
  }

  /** Ends idle catch-up watches. */
  sweep(): void {
    const nowMs = this.parts.etcd.clock.nowMs();
    for (const pass of this.passes)
      if (pass.subscribers.size === 0 && nowMs - pass.usedMs > PASS_IDLE_MS) this.drop(pass);
  }

  /** Ends all catch-up watches. Their calls fail with `failure`, or start over if it is undefined. */
  clear(failure?: Refused): void {
    for (const pass of this.passes) this.drop(pass, failure);
  }

  /** Subscribes a call to a catch-up watch. Resolves when the subscription ends, with the error if there was one. */
  private subscribe(
    pass: Pass,
    answer: WatchAnswer,
    feed: Subscriber["feed"],
    signal: AbortSignal,
  ): Promise<unknown> {
    return new Promise((resolve) => {
      const leave = (failure?: unknown): void => {
        pass.subscribers.delete(subscriber);
        signal.removeEventListener("abort", giveUp);
        resolve(failure);
      };
      const giveUp = (): void => {
        leave();
        pass.usedMs = this.parts.etcd.clock.nowMs();
        const waitedMs = pass.usedMs - pass.waitingSinceMs;
        if (pass.subscribers.size > 0 || waitedMs < this.patienceMs) return;
        // Drop the silent watch stream, because the etcd member may hang. The next stream gets twice the time, in case
        // the link is slow.
        this.patienceMs = 2 * waitedMs;
        this.drop(pass);
      };
      const subscriber = { answer, feed, leave };
      pass.subscribers.add(subscriber);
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
    const paused = all
      .filter(({ subscribers }) => subscribers.size === 0)
      .sort((a, b) => a.usedMs - b.usedMs);
    const isBusy = all.length - paused.length >= RUNNING_PASSES_MAX;
    if (nearest !== undefined && (next <= nearest.through + 1 || isBusy)) return nearest;
    if (isBusy) {
      this.refusals += 1;
      throw new Refused(KvStatus.KV_BUSY, TOO_MANY);
    }
    if (all.length === PASSES_MAX) this.drop(paused[0]!);
    const pass: Pass = {
      withPrevious,
      subscribers: new Set(),
      end: new AbortController(),
      latest: [],
      latestBytes: 0,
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
    return etcd.withFailover(etcd.newCall(), "watch", async (connection, envelope) => {
      const query = { after: pass.through, withPrevious: pass.withPrevious, signal: pass.end.signal };
      for await (const revisions of revisionsFrom(connection, envelope, this.parts, query)) {
        if (revisions.length === 0) continue;
        pass.latest = revisions;
        pass.latestBytes = memoryOf(revisions);
        pass.after = pass.through;
        pass.through = revisions.at(-1)!.revision;
        pass.usedMs = etcd.clock.nowMs();
        this.patienceMs = 2 * (pass.usedMs - pass.waitingSinceMs);
        const hasReachedFeed = [...pass.subscribers].every(({ feed }) => pass.through >= feed.after);
        for (const { answer, feed, leave } of pass.subscribers) {
          for (const revision of revisions) answer.add(revision);
          if (answer.hasNews || answer.next > feed.after) leave();
        }
        if (hasReachedFeed) return pass.end.abort();
        if (pass.subscribers.size === 0)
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
    for (const subscriber of pass.subscribers) subscriber.leave(failure);
  }
}
