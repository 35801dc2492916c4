import type { KeySpan } from "../arguments.ts";
import type { RangeRequest, ResponseOp__Output } from "../gen/etcd.ts";
import { KvConsistency, KvStatus } from "../gen/kv.ts";
import { keyAfter } from "../key-prefix.ts";
import { bytesOf } from "../model/pairs.ts";
import type { EtcdClient } from "./client.ts";
import { Refused, unless } from "./errors.ts";
import type { EtcdCall } from "./etcd-call.ts";
import { type GatheredReads, READS_AT_ONCE } from "./gathered-reads.ts";
import { ACCESS_KEY, rangesOf } from "./keys.ts";
import { type EtcdPair, pairsIn } from "./pair.ts";
import type { StoredRights } from "./stored-rights.ts";

/** The way to etcd's data. */
export interface EtcdParts {
  readonly etcd: EtcdClient;
  readonly rights: StoredRights;
  readonly reads: GatheredReads;
}

export interface PageQuery {
  readonly limit: number;
  readonly keysOnly?: boolean;
  readonly isBackwards?: boolean;
}

export interface EtcdPage {
  readonly pairs: EtcdPair[];
  readonly more: boolean;
}

/** etcd limits an answer by pairs, not by bytes. This many of the largest fit into what the gateway takes. */
export const CAUTIOUS_PAIRS = 16;

/** Reads etcd as of one revision: the one that it is given, or else that of its first answer. */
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

  /** The same store at another revision. */
  at(revision: number): EtcdReader {
    return new EtcdReader(this.parts, this.call, revision);
  }

  /** Without any request it still finds out the revision, and brings the rights up to date. */
  async read(requests: readonly RangeRequest[] = []): Promise<ResponseOp__Output[]> {
    const { parts, call, revision, serializable } = this;
    const ranges = requests.slice(0, READS_AT_ONCE).map((request) => ({ ...request, revision }));
    const { responses, revision: present } = await parts.reads.read(call, ranges, serializable);
    if (revision > present) throw new Refused(KvStatus.KV_FUTURE_REVISION);
    this.revision ||= present;
    return requests.length <= READS_AT_ONCE
      ? responses
      : [...responses, ...(await this.read(requests.slice(READS_AT_ONCE)))];
  }

  async get(key: Uint8Array): Promise<EtcdPair | undefined> {
    return pairsIn((await this.read([{ key }]))[0])[0];
  }

  /** The pair without its value. */
  async head(key: Uint8Array): Promise<EtcdPair | undefined> {
    return pairsIn((await this.read([{ key, keysOnly: true }]))[0])[0];
  }

  async count(span: KeySpan): Promise<number> {
    const responses = await this.read(rangesOf(span).map((range) => ({ ...range, countOnly: true })));
    return responses.reduce((sum, { range }) => sum + Number(range!.count), 0);
  }

  /** The first pairs of a span, by one request. */
  async page(span: KeySpan, { limit, keysOnly = false, isBackwards = false }: PageQuery): Promise<EtcdPage> {
    const ranges = isBackwards ? rangesOf(span).reverse() : rangesOf(span);
    const sortOrder = isBackwards ? "DESCEND" : "NONE";
    const responses = await this.read(ranges.map((range) => ({ ...range, limit, keysOnly, sortOrder })));
    const pairs = responses.flatMap(pairsIn);
    return {
      pairs: pairs.slice(0, limit),
      more: pairs.length > limit || responses.some(({ range }) => range!.more),
    };
  }

  /** Like `page`, but stops early when more than `limitBytes` have come: it first looks how large the pairs are. */
  async fill(span: KeySpan, query: PageQuery, limitBytes: number): Promise<EtcdPage> {
    if (query.keysOnly === true) return this.page(span, query);
    const pairs: EtcdPair[] = [];
    let bytes = 0;
    for (let left = span, step = CAUTIOUS_PAIRS, stepMax = query.limit; ; ) {
      const limit = Math.min(step, stepMax, query.limit - pairs.length);
      const reading = this.page(left, { ...query, limit });
      const page = await (limit === 1 ? reading : reading.catch(unless("RESPONSE_TOO_LARGE")));
      if (page === undefined) {
        stepMax = Math.ceil(limit / CAUTIOUS_PAIRS / 2);
        continue;
      }
      pairs.push(...page.pairs);
      for (const pair of page.pairs) bytes += bytesOf(pair);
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
   * The oldest revision that can be read. etcd does not say it, so it is searched for by halves.
   * @param gone  a revision that cannot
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
}
