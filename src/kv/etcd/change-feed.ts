import type { KeySpan } from "../protocol/arguments.ts";
import { bytesOf } from "../protocol/model/pairs.ts";
import { SpanIndex } from "../protocol/model/span-index.ts";
import { EtcdError } from "./errors.ts";
import { type EtcdRevision, revisionsFrom, type WatchParts } from "./revisions.ts";

/** Recent changes are kept for watchers that are between two calls. Older ones are asked of etcd again. */
const KEPT_BYTES = 32 << 20;
/** What an event takes in memory besides key and value. */
const EVENT_BYTES = 400;
/** etcd has later revisions, and has sent none for this long: the connection leads nowhere. */
const STALLED_MS = 2_000;

/** Is shown each revision that changes one of its spans. */
export interface FeedListener {
  readonly spans: readonly KeySpan[];
  hear(revision: EtcdRevision): void;
}

/** One watch of etcd that all watchers of a gateway share. After a broken connection it goes on where it was. */
export class ChangeFeed {
  /** It has all revisions after this one … */
  after: number;
  /** … up to this one. */
  through: number;
  /** Why it has ended. */
  failure: unknown;
  private readonly parts: WatchParts;
  private readonly kept: EtcdRevision[] = [];
  private keptBytes = 0;
  private readonly index = new SpanIndex<FeedListener>();
  /** Calls that wait, with the revision that they wait for. */
  private readonly waiting = new Map<() => void, number>();
  private readonly listening = new Set<() => void>();
  private stream = new AbortController();
  private lag:
    | { readonly through: number; readonly sinceMs: number; readonly patienceMs: number }
    | undefined;

  /** @param present  etcd's revision */
  constructor(parts: WatchParts, present: number, withPrevious: boolean) {
    this.parts = parts;
    this.after = present;
    this.through = present;
    this.follow(withPrevious).catch((error: unknown) => this.end(error));
  }

  /** The revisions that it has from `from` on. */
  *since(from: number): Generator<EtcdRevision, void> {
    const { kept } = this;
    for (let at = kept.findLastIndex(({ revision }) => revision < from) + 1; at < kept.length; at++)
      yield kept[at]!;
  }

  /**
   * @param onEnd  called when the feed ends
   * @returns a function that takes the listener away
   */
  listen(listener: FeedListener, onEnd: () => void): () => void {
    for (const span of listener.spans) this.index.add(span, listener);
    this.listening.add(onEnd);
    return () => {
      for (const span of listener.spans) this.index.delete(span, listener);
      this.listening.delete(onEnd);
    };
  }

  /** Resolves when the feed has come to `revision`, has ended, or the time is over. */
  reach(revision: number, timeoutMs: number): Promise<void> {
    if (this.through >= revision || this.failure !== undefined) return Promise.resolve();
    return new Promise((resolve) => {
      const wake = (): void => {
        cancel();
        this.waiting.delete(wake);
        resolve();
      };
      const cancel = this.parts.etcd.clock.after(timeoutMs, wake);
      this.waiting.set(wake, revision);
    });
  }

  /** Is told etcd's revision every second or so. */
  check(present: number): void {
    const { through, lag } = this;
    const nowMs = this.parts.etcd.clock.nowMs();
    if (through >= present) this.lag = undefined;
    else if (lag?.through !== through)
      this.lag = { through, sinceMs: nowMs, patienceMs: STALLED_MS + 8 * this.parts.etcd.roundTripMs };
    else if (nowMs - lag.sinceMs >= lag.patienceMs) {
      // Or a very large message is on its way, which must get through in the end.
      this.lag = { through, sinceMs: nowMs, patienceMs: 2 * lag.patienceMs };
      this.stream.abort();
    }
  }

  end(failure: unknown): void {
    this.failure ??= failure;
    this.stream.abort();
    for (const wake of [...this.listening, ...this.waiting.keys()]) wake();
  }

  private async follow(withPrevious: boolean): Promise<void> {
    const { etcd } = this.parts;
    while (this.failure === undefined) {
      // The call is to get a stream. When one that has worked breaks, the time begins again.
      await etcd.persist(etcd.newCall(), "watch", async (connection, envelope) => {
        if (this.failure !== undefined) return;
        this.stream = new AbortController();
        const query = { after: this.through, withPrevious, signal: this.stream.signal };
        let hasWorked = false;
        try {
          for await (const revisions of revisionsFrom(connection, envelope, this.parts, query)) {
            hasWorked = true;
            this.take(revisions);
          }
          // The stream has stalled, so its connection may be dead.
          if (this.failure === undefined) connection.reconnect();
        } catch (error) {
          if (!(hasWorked && error instanceof EtcdError && error.isPassing)) throw error;
        }
      });
    }
  }

  private take(revisions: readonly EtcdRevision[]): void {
    for (const revision of revisions) {
      for (const { pair } of revision.events)
        this.index.forEach(pair.key, (listener) => listener.hear(revision));
      this.through = revision.revision;
      if (revision.events.length === 0) continue;
      this.kept.push(revision);
      this.keptBytes += memoryOf(revision);
    }
    if (this.keptBytes > KEPT_BYTES) this.dropOlderHalf();
    for (const [wake, revision] of this.waiting) if (revision <= this.through) wake();
  }

  private dropOlderHalf(): void {
    let count = 0;
    while (this.keptBytes > KEPT_BYTES / 2) this.keptBytes -= memoryOf(this.kept[count++]!);
    this.after = this.kept.splice(0, count).at(-1)!.revision;
  }
}

function memoryOf({ events }: EtcdRevision): number {
  return events.reduce(
    (sum, { pair, previous }) =>
      sum + EVENT_BYTES + bytesOf(pair) + (previous === null ? 0 : bytesOf(previous)),
    0,
  );
}
