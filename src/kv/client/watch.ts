import { KV_WATCH, type KvEvent, KvEventKind, KvStatus, type KvWatchOk } from "../gen/kv.ts";
import type { KeySpan } from "../procedures.ts";
import { ArgumentError } from "./argument-error.ts";
import type { KvCallOptions, KvRangeOptions } from "./call-options.ts";
import { Delivery } from "./delivery.ts";
import { type KvBytes, keyAfter, keyBytes } from "./key-value-bytes.ts";
import { leavable } from "./leavable.ts";
import { pagesForwards } from "./lists.ts";
import type { Outages } from "./outages.ts";
import { boundsOf, checkedInteger, limitsOf } from "./read-arguments.ts";
import { type KvPair, type KvRange, ownBytes } from "./results.ts";
import type { KvWatched, WatchLine, WatchLines } from "./watch-lines.ts";
import { parsePosition, positionText, type WatchPosition } from "./watch-position.ts";

/** Selects the changes to watch. By default, all keys are watched. */
export interface KvWatchOptions extends KvCallOptions {
  /** Watches only this key. */
  readonly key?: KvBytes;
  /** Watches the keys with this prefix. */
  readonly prefix?: KvBytes;
  /** The start of the watched range, inclusive. */
  readonly start?: KvBytes;
  /** The end of the watched range, exclusive. */
  readonly end?: KvBytes;
  /**
   * The first revision to watch. Default: changes made after a server receives the first call, which is sent when
   * iteration starts.
   */
  readonly from?: number;
  /**
   * Resumes after this `position`, which must come from an earlier watch of the same keys on the same
   * cluster.
   */
  readonly after?: string | undefined;
  /** If true, the watch first yields the current pairs in key order, and then the changes. */
  readonly withState?: boolean;
}

/** A change of a key. `modRevision` is the revision at which the change happened. */
export interface KvChange extends KvPair {
  /**
   * The kind of change. `state` is a pair that existed at the start (see `withState`). A `delete` has only
   * `key` and `modRevision`.
   */
  readonly kind: "state" | "put" | "delete";
}

/** A batch of changes from `watchBatches`. */
export interface KvBatch {
  /**
   * The kind of batch:
   * - `state` contains some of the pairs that existed at the start (see `withState`).
   * - `ready` means that the initial state is complete and the watch is established, so no later change will
   *   be missed. It is yielded once and has no changes.
   * - `changes` contains all watched changes of one revision.
   * - `progress` means that no watched key has changed up to this revision.
   */
  readonly kind: "state" | "ready" | "changes" | "progress";
  readonly revision: number;
  /** The changes. Each has a `position` from which a watch resumes after that change. */
  readonly changes: readonly (KvChange & { readonly position: string })[];
  /** The position after this batch. Save it once the batch is processed, and pass it as `after` to resume. */
  readonly position: string;
}

/** How long a server is asked to wait for a change. */
const WAIT_MS = 20_000;
/** How much longer than that an answer may take before another server is asked. */
const ANSWER_MS = 5_000;

export interface WatchParts {
  readonly range: (range: KvRangeOptions) => Promise<KvRange>;
  readonly lines: WatchLines;
  readonly outages: Outages;
  /** Of one call. */
  readonly timeoutMs: number;
}

/** @throws RangeError, KvLimitError for options that make no sense */
export function watchBatches(parts: WatchParts, options: KvWatchOptions): AsyncGenerator<KvBatch, void> {
  return leavable(options, (signal) => new Watch(parts, { ...options, signal }).batches());
}

/** @throws as `watchBatches` */
export function watchChanges(parts: WatchParts, options: KvWatchOptions): AsyncGenerator<KvChange, void> {
  return leavable(options, (signal) => changesOf(new Watch(parts, { ...options, signal }).batches()));
}

async function* changesOf(batches: AsyncIterable<KvBatch>): AsyncGenerator<KvChange, void> {
  for await (const { changes } of batches)
    for (const { kind, key, value, createRevision, modRevision, keyVersion } of changes)
      yield { kind, key, value, createRevision, modRevision, keyVersion };
}

class Watch {
  private readonly parts: WatchParts;
  private readonly limits: KvCallOptions;
  private readonly span: KeySpan;
  private readonly after: WatchPosition | undefined;
  private readonly hasState: boolean;
  /** The same for watches that make the same calls. */
  private readonly name: string;
  private cluster = 0;
  /** The next revision; 0: the one after the latest. */
  private from: number;

  constructor(parts: WatchParts, options: KvWatchOptions) {
    const { from, after, withState } = options;
    if (from !== undefined && (withState === true || after !== undefined))
      throw new ArgumentError("from cannot be combined with withState or after");
    this.parts = parts;
    this.limits = limitsOf(options);
    this.span = spanOf(options);
    this.after = after === undefined ? undefined : parsePosition(after);
    const bounds = [this.span.start, this.span.end].map((bound) => Buffer.from(bound).toString("hex"));
    this.name = [this.after?.cluster, ...bounds].join();
    this.hasState = this.after?.isInState ?? withState === true;
    const isWithin = this.after?.count !== undefined && !this.hasState;
    this.from = this.after ? this.after.revision + Number(!isWithin) : checkedInteger("from", from ?? 0);
  }

  async *batches(): AsyncGenerator<KvBatch, void> {
    const line = this.parts.lines.take();
    try {
      // Without a wait: it says which cluster answers, where "now" is, and whether the position is known.
      let answer = await this.ask(line, 0);
      if (this.hasState) {
        yield* this.state();
        answer = { events: [], next: this.from };
      }
      this.from ||= answer.next;
      yield this.isWithin(this.from) ? this.readyWithin() : this.batch("ready", this.from - 1);
      for (;;) {
        // Not `yield*`, which would take further turns for each.
        for (const batch of this.revisions(answer.events)) yield batch;
        if (answer.events.length === 0 && answer.next > this.from)
          yield this.batch("progress", answer.next - 1);
        this.from = answer.next;
        answer = await this.ask(line, WAIT_MS);
      }
    } finally {
      this.parts.lines.giveBack(line);
    }
  }

  private async *state(): AsyncGenerator<KvBatch, void> {
    const { parts, span, after, limits } = this;
    const end =
      Buffer.compare(span.start, span.end) === 0 && span.end.length > 0 ? keyAfter(span.start) : span.end;
    const range = (options: KvRangeOptions): Promise<KvRange> =>
      parts.outages.outlast(limits, () => parts.range(options));
    let count = 0;
    const asOf = after === undefined ? {} : { revision: after.revision };
    for await (const { pairs, revision } of pagesForwards(range, { ...span, end, ...limits, ...asOf })) {
      const changes = pairs
        .map((pair) => ({
          kind: "state" as const,
          ...pair,
          position: this.position(revision, ++count, true),
        }))
        .filter((_, at) => count - pairs.length + at >= (after?.count ?? 0));
      this.from = revision + 1;
      if (changes.length > 0) yield { kind: "state", revision, changes, position: changes.at(-1)!.position };
    }
  }

  /** An answer has whole revisions. */
  private *revisions(events: readonly KvEvent[]): Generator<KvBatch, void> {
    for (let first = 0, end = 0; first < events.length; first = end) {
      const revision = events[first]!.pair.modRevision;
      while (events[end]?.pair.modRevision === revision) end += 1;
      const position = this.position(revision);
      const changes: (KvChange & { position: string })[] = [];
      for (let at = first + (this.isWithin(revision) ? this.after!.count! : 0); at < end; at++) {
        const { kind, pair } = events[at]!;
        changes.push({
          kind: kind === KvEventKind.KV_EVENT_PUT ? "put" : "delete",
          key: ownBytes(pair.key),
          value: ownBytes(pair.value),
          createRevision: pair.createRevision,
          modRevision: revision,
          keyVersion: pair.keyVersion,
          position: at + 1 === end ? position : this.position(revision, at + 1 - first),
        });
      }
      yield { kind: "changes", revision, changes, position };
    }
  }

  /** The watch before has had some changes of this revision. */
  private isWithin(revision: number): boolean {
    return !this.hasState && this.after?.count !== undefined && this.after.revision === revision;
  }

  private readyWithin(): KvBatch {
    return { ...this.batch("ready", this.from - 1), position: positionText(this.after!) };
  }

  private batch(kind: KvBatch["kind"], revision: number): KvBatch {
    return { kind, revision, changes: [], position: this.position(revision) };
  }

  private position(revision: number, count?: number, isInState: boolean = false): string {
    return positionText({ cluster: this.cluster, revision, isInState, count });
  }

  /** Watches of the same keys that have come equally far share one call. */
  private async ask({ servers, calls }: WatchLine, waitMs: number): Promise<KvWatchOk> {
    const { parts, limits, after, span, from } = this;
    const { timeoutMs = parts.timeoutMs } = limits;
    const call = async (signal: AbortSignal | undefined): Promise<KvWatched> => {
      const delivery = new Delivery(servers, {
        timeoutMs,
        tryTimeoutMs: ANSWER_MS,
        waitMs,
        waitsOnce: true,
        signal,
        isWrite: false,
      });
      const { header, result } = await delivery.carryOut(KV_WATCH, {
        cluster: after?.cluster ?? servers.cluster,
        from,
        spans: [span],
        flags: 0,
        get waitMs(): number {
          return delivery.waitMs;
        },
        gatherMs: 0,
      });
      if (result.status !== KvStatus.KV_OK) throw delivery.refusal(result);
      return { cluster: header.cluster, ok: result.ok };
    };
    // Not the first call: "now" must be later than the start of this watch. Nor with a time-out of its own.
    const isShared = waitMs > 0 && limits.timeoutMs === undefined;
    const { cluster, ok } = await parts.outages.outlast(limits, () =>
      isShared ? calls.join(`${from} ${this.name}`, limits.signal, call) : call(limits.signal),
    );
    this.cluster = cluster;
    return ok;
  }
}

function spanOf({ key, ...bounds }: KvWatchOptions): KeySpan {
  if (key === undefined) {
    const span = boundsOf(bounds);
    // On the wire that is a single key.
    if (span.end.length > 0 && Buffer.compare(span.start, span.end) >= 0)
      throw new ArgumentError("end must come after start");
    return span;
  }
  if (bounds.prefix !== undefined || bounds.start !== undefined || bounds.end !== undefined)
    throw new ArgumentError("key cannot be combined with prefix, start or end");
  const start = keyBytes(key);
  return { start, end: start };
}
