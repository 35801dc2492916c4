import type { RangeRequest, ResponseOp__Output } from "../gen/etcd.ts";
import { toLatin1 } from "../protocol/model/latin1.ts";
import type { EtcdClient } from "./client.ts";
import { EtcdError } from "./errors.ts";
import type { EtcdCall } from "./etcd-call.ts";
import {
  BATCH_BYTES,
  LARGE_RESULT_BYTES,
  READ_GATHER_MS,
  READS_AT_ONCE,
  SEPARATE_RETRY_MIN_MS,
} from "./policy.ts";
import type { ResultClaim } from "./result-budget.ts";
import { bytesIn } from "./result-sizes.ts";

/** A read that returns a value counts as this many reads, so that a batch of the largest values fits in a response. */
const VALUE_WEIGHT = 3;

export interface ReadAnswer {
  readonly responses: ResponseOp__Output[];
  /** The store's revision when etcd served the reads. */
  readonly revision: number;
  /** The number of calls that have received the same pairs. Default: 1. */
  readonly sharers?: number;
}

/** The response to a request exceeded the room of its calls, so the request was cancelled. */
export class NoRoom {
  /** The size of the response. */
  readonly bytes: number;

  constructor(bytes: number) {
    this.bytes = bytes;
  }
}

/** Sends one request on behalf of the calls with these claims. Rejects with `EtcdError` or `NoRoom`. */
export type Ask = (
  call: EtcdCall,
  ranges: readonly RangeRequest[],
  claims: readonly ResultClaim[],
) => Promise<ReadAnswer>;

interface Waiting {
  readonly call: EtcdCall;
  readonly ranges: readonly RangeRequest[];
  /** The position of its first range in the batch. */
  readonly at: number;
  readonly resolve: (answer: ReadAnswer | Promise<ReadAnswer>) => void;
}

/** Combines concurrent reads of single keys. A read never joins a batch that has been sent, so it sees all earlier writes. */
export class ReadBatches {
  private readonly etcd: EtcdClient;
  private readonly ask: Ask;
  private waiting: Waiting[] = [];
  private ranges: RangeRequest[] = [];
  /** The positions of the plain gets in `ranges`, by key in latin1. Gets of the same key share a read. */
  private readonly gets = new Map<string, number>();
  private weight = 0;
  /** The weight of a read that returns a value. It rises after large values, so that their batches stay short. */
  private valueWeight = VALUE_WEIGHT;
  private inFlight = 0;
  private cancel: (() => void) | undefined;

  constructor(etcd: EtcdClient, ask: Ask) {
    this.etcd = etcd;
    this.ask = ask;
  }

  read(call: EtcdCall, ranges: readonly RangeRequest[]): Promise<ReadAnswer> {
    const name = ranges.length === 1 && isPlainGet(ranges[0]!) ? toLatin1(ranges[0]!.key!) : undefined;
    let at = name === undefined ? undefined : this.gets.get(name);
    if (at === undefined) {
      const weight = ranges.reduce(
        (sum, { keysOnly }) => sum + (keysOnly === true ? 1 : this.valueWeight),
        0,
      );
      if (this.weight + weight > READS_AT_ONCE) this.send();
      this.weight += weight;
      at = this.ranges.length;
      this.ranges.push(...ranges);
      if (name !== undefined) this.gets.set(name, at);
    }
    return new Promise((resolve) => {
      if (this.waiting.push({ call, ranges, at, resolve }) > 1) return;
      if (this.inFlight === 0) this.etcd.clock.endOfTurn(() => this.send());
      else this.cancel = this.etcd.clock.after(READ_GATHER_MS, () => this.send());
    });
  }

  private send(): void {
    const { waiting, ranges } = this;
    if (waiting.length === 0) return;
    this.cancel?.();
    this.waiting = [];
    this.ranges = [];
    this.gets.clear();
    this.weight = 0;
    this.inFlight += 1;
    void this.askFor(waiting, ranges).then(() => {
      if (--this.inFlight === 0) this.send();
    });
  }

  private async askFor(waiting: readonly Waiting[], batch: readonly RangeRequest[]): Promise<void> {
    const shared = this.etcd.newCall(Math.min(...waiting.map(({ call }) => call.leftMs)));
    const claims: ResultClaim[] = [];
    for (const { call } of waiting) if (call.claim !== undefined) claims.push(call.claim);
    const asked = this.ask(shared, batch, claims);
    try {
      const { responses, revision } = await asked;
      const bytes = bytesIn(responses);
      this.valueWeight = Math.max(VALUE_WEIGHT, (READS_AT_ONCE * bytes) / BATCH_BYTES / (batch.length || 1));
      // Copy the pairs of a large batch, because one unread result would otherwise keep the whole message in memory.
      if (bytes >= LARGE_RESULT_BYTES && batch.length > 1 && waiting.length > 1) responses.forEach(detach);
      const sharers = new Uint32Array(batch.length);
      for (const { at, ranges } of waiting) if (ranges.length > 0) sharers[at]! += 1;
      for (const { call, ranges, at, resolve } of waiting) {
        call.revision = revision;
        resolve({ responses: responses.slice(at, at + ranges.length), revision, sharers: sharers[at] ?? 1 });
      }
    } catch (error) {
      // Retry the reads of a failed batch separately, so that one denied key or expired call does not fail the others.
      const isTransient = error instanceof EtcdError && error.isTransient;
      const isFinal = waiting.length === 1 || error instanceof NoRoom;
      for (const { call, ranges, resolve } of waiting) {
        const isOwn = isFinal || (isTransient && call.leftMs < SEPARATE_RETRY_MIN_MS);
        resolve(isOwn ? asked : this.ask(call, ranges, call.claim === undefined ? [] : [call.claim]));
      }
    }
  }
}

/** Whether a request has no option that affects its response. */
function isPlainGet(range: RangeRequest): boolean {
  for (const field in range) if (field !== "key") return false;
  return true;
}

function detach({ range }: ResponseOp__Output): void {
  range?.kvs.forEach((pair, at, pairs) => {
    pairs[at] = Buffer.from(pair);
  });
}
