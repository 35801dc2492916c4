import { KV_WATCH_NO_LOCKS, KV_WATCH_PREVIOUS, KvStatus, type KvWatchArgs } from "../gen/kv.ts";
import { Deadline } from "../platform/deadline.ts";
import type { MemoryAccount } from "../platform/memory-account.ts";
import type { KvContext } from "../protocol/handlers.ts";
import { PROCEDURES } from "../protocol/procedures.ts";
import { refusal } from "../protocol/refusal.ts";
import type { Gauges } from "../protocol/resources.ts";
import { clusterOf, okWith, type ResultOf } from "./answer.ts";
import { ChangeFeed } from "./change-feed.ts";
import { ChangeMemory } from "./change-memory.ts";
import { hasCode, Refused } from "./errors.ts";
import type { EtcdCall } from "./etcd-call.ts";
import { EtcdHistory } from "./history.ts";
import { InterruptedWatches } from "./interrupted-watches.ts";
import { PROGRESS_KEY } from "./keys.ts";
import { FEED_IDLE_MS, HIDDEN_AFTER_MS } from "./policy.ts";
import { TXN } from "./protocol.ts";
import { EtcdReader } from "./reader.ts";
import type { EtcdRevision } from "./revision-collector.ts";
import type { WatchParts } from "./revisions.ts";
import type { Waits } from "./waits.ts";
import { WatchAnswer } from "./watch-answer.ts";

const RESTORED = "etcd was restored or replaced; read the keys again";
const BEHIND = "timed out waiting for changes from etcd; retry, or try another gateway";

/** Serves KV_WATCH. Recent and future changes come from a shared feed, and older changes from etcd's history. */
export class EtcdWatchers {
  private readonly parts: WatchParts;
  private readonly memory: ChangeMemory;
  private readonly history: EtcdHistory;
  private readonly interrupted = new InterruptedWatches();
  private readonly waits: Waits;
  private readonly limitBytes: number;
  /** The shared feeds, keyed by whether they include previous values, each of which costs etcd an extra read. */
  private readonly feeds = new Map<boolean, { readonly feed: ChangeFeed; usedMs: number }>();

  /** etcd's highest revision before a restore, or -1 if there was no restore or etcd has since passed that revision. */
  private lostUntil = -1;
  /**
   * The latest revision after which `PROGRESS_KEY` is or was written to advance the watch. It avoids duplicate writes.
   */
  private markedAfter = 0;

  constructor(parts: WatchParts, waits: Waits, limitBytes: number, account?: MemoryAccount) {
    this.memory = new ChangeMemory(account, () => this.feedBytes + this.history.keptBytes);
    this.parts = { ...parts, changeMemory: this.memory };
    this.history = new EtcdHistory(this.parts);
    account?.onCheck(() => this.shrink());
    this.waits = waits;
    this.limitBytes = limitBytes;
  }

  get gauges(): Gauges {
    return {
      etcd_catch_ups: () => this.history.use,
      etcd_change_cache: () => ({
        used: this.feedBytes,
        limit: Math.max(1, this.feeds.size) * this.memory.feedLimitBytes,
      }),
    };
  }

  async watch(args: KvWatchArgs, call: EtcdCall, context: KvContext): Promise<ResultOf<"watch">> {
    const { timeline } = this.parts.etcd.pin;
    const epoch = this.interrupted.take(context.peer, args) ?? timeline.progress.epoch;
    try {
      const feed = await this.feed(call, wantsPrevious(args));
      if (args.from !== 0 && epoch !== timeline.progress.epoch)
        return refusal(KvStatus.KV_OTHER_CLUSTER, RESTORED);
      return await this.watchFeed(feed, args, call, context);
    } catch (error) {
      if (error instanceof Refused && error.status === KvStatus.KV_UNAVAILABLE)
        this.interrupted.add(context.peer, args, epoch);
      throw error;
    }
  }

  private async watchFeed(
    feed: ChangeFeed,
    args: KvWatchArgs,
    call: EtcdCall,
    context: KvContext,
  ): Promise<ResultOf<"watch">> {
    if (args.cluster !== 0 && args.cluster !== clusterOf(this.parts.etcd.header))
      return refusal(KvStatus.KV_OTHER_CLUSTER);
    if (args.from === 0) return okWith({ events: [], next: (await this.present(call)) + 1 });
    if (args.from <= this.lostUntil + 1 && args.from > (await this.present(call)) + 1)
      return refusal(KvStatus.KV_OTHER_CLUSTER, RESTORED);
    const { clock } = this.parts.etcd;
    const endMs = clock.nowMs() + PROCEDURES.watch.waitMs!(args);
    const answer = new WatchAnswer(args, this.limitBytes);
    await this.waits.run(context, async (signal) => {
      // Skip revision 1, which is etcd's empty initial state and has no events.
      answer.skipThrough(1);
      if (answer.next <= feed.after) {
        const { next: first } = answer;
        const read = (late: AbortSignal): Promise<void> =>
          this.ensureProgress(feed.after, this.history.read(answer, feed, wantsPrevious(args), late));
        await call.pauseFor(() =>
          new Deadline(clock, call.leftMs + endMs - clock.nowMs(), signal).withSignal(read),
        );
        if (answer.next === first && !answer.isFull) throw new Refused(KvStatus.KV_UNAVAILABLE, BEHIND);
        if (answer.next <= feed.after) return;
      }
      for (const revision of feed.since(answer.next)) {
        answer.add(revision);
        if (answer.isFull) break;
      }
      if (answer.hasNews) answer.skipThrough(feed.through);
      else
        await this.wait(call, answer, feed, { ...args, waitMs: Math.max(0, endMs - clock.nowMs()) }, signal);
    });
    if (answer.lacksValues) {
      // KV_LOG makes many watches in one call, and keeps one response of them.
      call.claim?.keepOnly(this.limitBytes);
      await answer.readLackingValues(new EtcdReader(this.parts, call));
    }
    call.revision = Math.max(call.revision, feed.through);
    return answer.result();
  }

  /** Restarts stalled feeds and ends idle feeds. Called about once a second with etcd's current revision. */
  check(present: number): void {
    if (present > this.lostUntil) this.lostUntil = -1;
    this.history.sweep();
    for (const [withPrevious, { feed, usedMs }] of this.feeds) {
      feed.check(present);
      if (this.parts.etcd.clock.nowMs() - usedMs < FEED_IDLE_MS) continue;
      feed.end(new Refused(KvStatus.KV_UNAVAILABLE, BEHIND));
      this.feeds.delete(withPrevious);
    }
  }

  /** Ends all watches after etcd was rolled back from `revision`, because they would otherwise miss changes. */
  restored(revision: number): void {
    this.lostUntil = Math.max(this.lostUntil, revision);
    this.markedAfter = 0;
    this.end(new Refused(KvStatus.KV_OTHER_CLUSTER, RESTORED));
  }

  /** Stops serving cached changes up to `revision`, after a compaction. */
  compacted(revision: number): void {
    for (const { feed } of this.feeds.values()) feed.after = Math.max(feed.after, revision);
    this.history.clear();
  }

  /** Ends the feeds and the calls that wait on them. Later calls start new feeds. */
  end(why: Refused): void {
    for (const { feed } of this.feeds.values()) feed.end(why);
    this.feeds.clear();
    this.history.clear(why);
  }

  private get feedBytes(): number {
    let bytes = 0;
    for (const { feed } of this.feeds.values()) bytes += feed.keptBytes;
    return bytes;
  }

  private shrink(): void {
    for (const { feed } of this.feeds.values()) feed.fitInto(this.memory.feedLimitBytes);
    this.history.shrink(() => this.memory.isOverdrawn);
  }

  private async present(call: EtcdCall): Promise<number> {
    await new EtcdReader(this.parts, call).read();
    return call.revision;
  }

  private async feed(call: EtcdCall, withPrevious: boolean): Promise<ChangeFeed> {
    const living = (): ChangeFeed | undefined => {
      const feed = this.feeds.get(withPrevious)?.feed;
      return feed?.failure === undefined ? feed : undefined;
    };
    const present = living() === undefined ? await this.present(call) : 0;
    const feed = living() ?? new ChangeFeed(this.parts, present, withPrevious);
    this.feeds.set(withPrevious, { feed, usedMs: this.parts.etcd.clock.nowMs() });
    return feed;
  }

  private async wait(
    call: EtcdCall,
    answer: WatchAnswer,
    feed: ChangeFeed,
    args: KvWatchArgs,
    signal: AbortSignal,
  ): Promise<void> {
    const { clock } = this.parts.etcd;
    const { waitMs } = args;
    let wake = (): void => {};
    const woken = new Promise<void>((resolve) => {
      wake = resolve;
    });
    const onRevision = (revision: EtcdRevision): void => {
      const { hasNews: hadNews } = answer;
      answer.add(revision);
      if (answer.isFull || (answer.hasNews && args.gatherMs === 0)) wake();
      else if (answer.hasNews && !hadNews) cleanUps.push(clock.after(Math.min(args.gatherMs, waitMs), wake));
    };
    // Stop gathering when the feed drops changes, because only this call would then keep them in memory.
    const onShrink = (): void => {
      if (answer.hasNews && args.from <= feed.after) wake();
    };
    const cleanUps = [
      feed.listen({ spans: args.spans, onRevision, onShrink }, wake),
      clock.after(waitMs, wake),
    ];
    signal.addEventListener("abort", wake);
    try {
      if (feed.failure === undefined && !signal.aborted) await call.pauseFor(() => woken);
      if (!answer.hasNews && !signal.aborted) await this.confirmSilence(call, feed);
      answer.skipThrough(feed.through);
    } finally {
      for (const cleanUp of cleanUps) cleanUp();
    }
  }

  /**
   * Waits for a watch to reach `revision`. A gRPC proxy with a namespace hides the revisions of other namespaces, and
   * does not report progress on request. If the wait for `revision` is slow, this writes a reserved key, so that the
   * watch receives a later revision.
   */
  private ensureProgress(revision: number, waiting: Promise<void>): Promise<void> {
    const { etcd } = this.parts;
    if (!etcd.hasProxy) return waiting;
    const cancel = etcd.clock.after(HIDDEN_AFTER_MS, () => {
      if (revision <= this.markedAfter) return;
      this.markedAfter = revision;
      etcd.ask(etcd.newCall(), "repeatable", TXN, { success: [{ put: { key: PROGRESS_KEY } }] }).catch(() => {
        // Forget the failed write of the progress key, so that the watch's retry writes it again.
        this.markedAfter = 0;
      });
    });
    return waiting.finally(cancel);
  }

  /** Waits until the feed reaches etcd's current revision, so that an empty response proves that nothing changed. */
  private async confirmSilence(call: EtcdCall, feed: ChangeFeed): Promise<void> {
    const present = feed.failure === undefined ? await this.present(call) : 0;
    await this.ensureProgress(present, feed.reach(present, call.leftMs));
    // Do not fail the call if the shared watch hit a compaction. This client's revision may still exist, as its next
    // call will show.
    if (hasCode(feed.failure, "COMPACTED")) return;
    if (feed.failure !== undefined) throw feed.failure;
    if (feed.through < present) throw new Refused(KvStatus.KV_UNAVAILABLE, BEHIND);
  }
}

/** Whether a watch needs previous pairs. Only the previous pair shows that a deleted key was a lock entry. */
function wantsPrevious({ flags }: KvWatchArgs): boolean {
  return (flags & (KV_WATCH_PREVIOUS | KV_WATCH_NO_LOCKS)) !== 0;
}
