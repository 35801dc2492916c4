import { LruCache } from "../../base/lru-cache.ts";
import type { RangeRequest, ResponseOp__Output } from "../gen/etcd.ts";
import { KV_VALUE_MAX, KvConsistency, KvStatus } from "../gen/kv.ts";
import { Deadline } from "../platform/deadline.ts";
import type { Clock } from "../platform/ports.ts";
import type { KeySpan } from "../protocol/arguments.ts";
import { keyAfter } from "../protocol/key-prefix.ts";
import { toLatin1 } from "../protocol/model/latin1.ts";
import { bytesOf } from "../protocol/model/pairs.ts";
import type { EtcdClient } from "./client.ts";
import { hasCode, Refused, unless } from "./errors.ts";
import type { EtcdCall } from "./etcd-call.ts";
import { GatheredReads } from "./gathered-reads.ts";
import { ACCESS_KEY, rangesOf } from "./keys.ts";
import { type EtcdPair, pairsIn } from "./pair.ts";
import { CAUTIOUS_PAIRS, READS_AT_ONCE } from "./policy.ts";
import type { ReadAnswer } from "./read-batches.ts";
import { SplitPoints, WINDOW_KEYS_MAX } from "./split-points.ts";
import { StoredRights } from "./stored-rights.ts";

/** The shared components through which a gateway reads from etcd. */
export interface EtcdParts {
  readonly etcd: EtcdClient;
  readonly rights: StoredRights;
  readonly reads: GatheredReads;
  readonly splitPoints: SplitPoints;
  /** The average size of the pairs in the latest page. It determines how many pairs the next page starts with. */
  readonly latestPage: { pairBytes: number };
  /** The same average for the latest page in each folder, which is the start of a range up to its last slash. */
  readonly pairBytesByFolder: LruCache<string, number>;
}

const FOLDERS_MAX = 1_000;
const SLASH = 0x2f;

export function partsFor(etcd: EtcdClient): EtcdParts {
  const rights = new StoredRights(() => etcd.period);
  return {
    etcd,
    rights,
    reads: new GatheredReads(etcd, rights),
    splitPoints: new SplitPoints(etcd.clock),
    latestPage: { pairBytes: KV_VALUE_MAX },
    pairBytesByFolder: new LruCache(FOLDERS_MAX),
  };
}

export interface PageQuery {
  readonly limit: number;
  /** If true, the pairs have no value, and their `lease` is meaningless. */
  readonly keysOnly?: boolean;
  readonly isBackwards?: boolean;
}

export interface EtcdPage {
  readonly pairs: EtcdPair[];
  readonly more: boolean;
}

/** Reads etcd at a fixed revision: the given revision, or otherwise the revision of its first response. */
export class EtcdReader {
  revision: number;
  private readonly parts: EtcdParts;
  private readonly call: EtcdCall;
  private readonly serializable: boolean;

  constructor(parts: EtcdParts, call: EtcdCall, revision: number = 0, consistency?: KvConsistency) {
    this.parts = parts;
    this.call = call;
    this.revision = revision;
    this.serializable = consistency === KvConsistency.KV_SERIALIZABLE;
  }

  get clock(): Clock {
    return this.parts.etcd.clock;
  }

  /** Returns a reader for the same call at another revision. */
  at(revision: number): EtcdReader {
    return new EtcdReader(this.parts, this.call, revision);
  }

  /** Sends range requests in batches. Even without requests, it fetches the revision and refreshes the permissions. */
  async read(
    requests: readonly RangeRequest[] = [],
    batchSize: number = READS_AT_ONCE,
  ): Promise<ResponseOp__Output[]> {
    const { parts, call, revision, serializable } = this;
    const batch = requests.slice(0, batchSize);
    const ranges = revision === 0 ? batch : batch.map((request) => ({ revision, ...request }));
    let answer: ReadAnswer;
    try {
      answer = await parts.reads.read(call, ranges, serializable);
    } catch (error) {
      if (!hasCode(error, "REQUEST_TOO_LARGE") || batch.length <= 1) throw error;
      // Retry with half the batch size, because etcd may be configured with lower request limits than its defaults.
      return this.read(requests, Math.ceil(batch.length / 2));
    }
    const { responses, revision: present } = answer;
    if (revision > present) throw new Refused(KvStatus.KV_FUTURE_REVISION);
    this.revision ||= present;
    return requests.length <= batchSize
      ? responses
      : [...responses, ...(await this.read(requests.slice(batchSize), batchSize))];
  }

  async get(key: Uint8Array): Promise<EtcdPair | undefined> {
    return pairsIn((await this.read([{ key }]))[0])[0];
  }

  /** Reads a key's metadata without its value. */
  async head(key: Uint8Array): Promise<EtcdPair | undefined> {
    return pairsIn((await this.read([{ key, keysOnly: true }]))[0])[0];
  }

  async count(span: KeySpan): Promise<number> {
    return (await this.countEach([span]))[0]!;
  }

  /** Reads the first pairs of a key range. A large range is read in smaller sub-ranges. See `SplitPoints`. */
  async page(span: KeySpan, query: PageQuery): Promise<EtcdPage> {
    const { limit, isBackwards = false } = query;
    const pairs: EtcdPair[] = [];
    let remaining = span;
    let windows = 1;
    for (;;) {
      if (isBackwards) await this.splitEnd(remaining, windows);
      const { window, rest } = this.parts.splitPoints.take(remaining, windows, isBackwards);
      // Ask for at least one pair even if the page is full, to learn whether more keys follow.
      const found = await this.readWindow(window, { ...query, limit: Math.max(1, limit - pairs.length) });
      if (!isBackwards && found.more && found.count > WINDOW_KEYS_MAX)
        await this.split(window, found.pairs[0]!);
      pairs.push(...found.pairs);
      const more = found.more || pairs.length > limit;
      if (more || rest === undefined) return { pairs: pairs.slice(0, limit), more };
      remaining = rest;
      // Read a key range twice as wide next time if this one was sparse, as it is after many deletions.
      if (found.count < limit / 2) windows *= 2;
    }
  }

  /**
   * Like `page`, but stops once it has more than `limitBytes`. In a folder that has not been read recently, a small first
   * request estimates the size of the pairs.
   */
  async fill(span: KeySpan, query: PageQuery, limitBytes: number): Promise<EtcdPage> {
    if (query.keysOnly === true) return this.page(span, query);
    const pairs: EtcdPair[] = [];
    let bytes = 0;
    const { latestPage, pairBytesByFolder } = this.parts;
    const folder = toLatin1(span.start.subarray(0, span.start.lastIndexOf(SLASH) + 1));
    // Wait for room before choosing the first step, because other calls can find large values in the folder meanwhile.
    const pairsAtFirst = Math.min(query.limit, this.firstStep(folder, limitBytes));
    const waiting = this.call.claim?.reserve({ kind: "page", pairs: pairsAtFirst });
    if (waiting !== undefined) await waiting;
    const knownBytes = pairBytesByFolder.get(folder);
    for (let left = span, step = this.firstStep(folder, limitBytes), stepMax = query.limit; ;) {
      const limit = Math.min(step, stepMax, query.limit - pairs.length);
      const reading = this.page(left, { ...query, limit });
      const page = await (limit === 1 ? reading : reading.catch(unless("RESPONSE_TOO_LARGE")));
      if (page === undefined) {
        pairBytesByFolder.delete(folder);
        latestPage.pairBytes = KV_VALUE_MAX;
        stepMax = Math.ceil(limit / CAUTIOUS_PAIRS / 2);
        continue;
      }
      pairs.push(...page.pairs);
      for (const pair of page.pairs) bytes += bytesOf(pair);
      if (pairs.length > 0) latestPage.pairBytes = bytes / pairs.length;
      // A few pairs say too little about their folder to justify a large request.
      if (pairs.length >= CAUTIOUS_PAIRS) pairBytesByFolder.set(folder, latestPage.pairBytes);
      else if (latestPage.pairBytes > (knownBytes ?? Number.POSITIVE_INFINITY))
        pairBytesByFolder.delete(folder);
      if (!page.more || pairs.length === query.limit || bytes > limitBytes) return { pairs, more: page.more };
      const { key } = pairs.at(-1)!;
      left =
        query.isBackwards === true
          ? { start: left.start, end: key }
          : { start: keyAfter(key), end: left.end };
      step = Math.ceil((pairs.length * (limitBytes - bytes)) / bytes) + 2;
    }
  }

  /**
   * Finds the oldest readable revision by binary search, because etcd does not report it.
   * @param gone a revision that is known to be compacted
   */
  async oldest(gone: number): Promise<number> {
    const now = this.at(0);
    await now.read();
    let low = gone;
    let high = now.revision;
    while (high - low > 1) {
      const middle = Math.floor((low + high) / 2);
      const found = await this.at(middle)
        .read([{ key: ACCESS_KEY, countOnly: true }])
        .catch(unless("COMPACTED"));
      if (found === undefined) low = middle;
      else high = middle;
    }
    return high;
  }

  /** Returns the number of pairs that the first request for a page of a folder asks for. */
  private firstStep(folder: string, limitBytes: number): number {
    const { latestPage, pairBytesByFolder } = this.parts;
    const knownBytes = pairBytesByFolder.get(folder);
    const fitting = Math.floor(limitBytes / (knownBytes ?? latestPage.pairBytes)) + 1;
    return knownBytes === undefined ? Math.min(CAUTIOUS_PAIRS, fitting) : fitting;
  }

  private async countEach(spans: readonly KeySpan[]): Promise<number[]> {
    const ranges = spans.map(rangesOf);
    const responses = await this.read(ranges.flat().map((range) => ({ ...range, countOnly: true })));
    return ranges.map(({ length }) => totalCount(responses.splice(0, length)));
  }

  private async readWindow(
    window: KeySpan,
    { limit, keysOnly = false, isBackwards = false }: PageQuery,
  ): Promise<EtcdPage & { readonly count: number }> {
    const ranges = isBackwards ? rangesOf(window).reverse() : rangesOf(window);
    const sortOrder = isBackwards ? "DESCEND" : "NONE";
    const responses = await this.read(ranges.map((range) => ({ ...range, limit, keysOnly, sortOrder })));
    const more = responses.some(({ range }) => range!.more);
    // `flatMap` would take longer to copy the pairs than it takes to decode them.
    const pairs = ([] as EtcdPair[]).concat(...responses.map(pairsIn));
    return { pairs, more, count: totalCount(responses) };
  }

  /** Splits the end of a range into small windows, because etcd loads and sorts a whole range to read it backwards. */
  private async splitEnd(span: KeySpan, windows: number): Promise<void> {
    for (let previousCount = Number.POSITIVE_INFINITY; ;) {
      const { window } = this.parts.splitPoints.take(span, windows, true);
      const { pairs, count } = await this.readWindow(window, { limit: 1, keysOnly: true });
      if (count <= WINDOW_KEYS_MAX || count >= previousCount) return;
      previousCount = count;
      await this.split(window, pairs[0]!);
    }
  }

  /**
   * Adds split points to a large range. This is an optimization, so it must neither fail the call nor use up its time.
   */
  private async split({ end }: KeySpan, first: EtcdPair): Promise<void> {
    const { etcd, splitPoints } = this.parts;
    const counter = new EtcdReader(this.parts, etcd.newCall(), this.revision, KvConsistency.KV_SERIALIZABLE);
    const splitting = splitPoints.split({ start: first.key, end }, (parts) => counter.countEach(parts));
    await new Deadline(etcd.clock, this.call.leftMs / 3).race(splitting).catch((error: unknown) => {
      if (!(error instanceof Refused)) throw error;
    });
  }
}

function totalCount(responses: readonly ResponseOp__Output[]): number {
  return responses.reduce((sum, { range }) => sum + Number(range!.count), 0);
}
