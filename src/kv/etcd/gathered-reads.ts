import type { RangeRequest, ResponseOp__Output } from "../gen/etcd.ts";
import type { EtcdClient, RequestKind } from "./client.ts";
import { EtcdError } from "./errors.ts";
import type { EtcdCall } from "./etcd-call.ts";
import { READ_GATHER_MS, READS_AT_ONCE, SEPARATE_RETRY_MIN_MS } from "./policy.ts";
import { readingOf } from "./range-requests.ts";
import type { StoredRights } from "./stored-rights.ts";

/** A read that returns a value counts as this many reads, so that a batch of the largest values fits in a response. */
const VALUE_WEIGHT = 3;

export interface ReadAnswer {
  readonly responses: ResponseOp__Output[];
  /** The store's revision when etcd served the reads. */
  readonly revision: number;
}

interface Waiting {
  readonly call: EtcdCall;
  readonly ranges: readonly RangeRequest[];
  readonly resolve: (answer: ReadAnswer | Promise<ReadAnswer>) => void;
}

/**
 * Sends reads to etcd, and checks in each request whether the permissions have changed. Concurrent linearizable reads
 * of single keys are batched. A read never joins a batch that has been sent, so it sees all earlier writes.
 */
export class GatheredReads {
  private readonly etcd: EtcdClient;
  private readonly rights: StoredRights;
  private readonly requestKind: RequestKind;
  private waiting: Waiting[] = [];
  private weight = 0;
  private inFlight = 0;
  private cancel: (() => void) | undefined;

  constructor(etcd: EtcdClient, rights: StoredRights, requestKind: RequestKind = "repeatable") {
    this.requestKind = requestKind;
    this.etcd = etcd;
    this.rights = rights;
  }

  /** Reads the ranges, in a batch with other calls if possible. Rejects with `EtcdError`. */
  read(call: EtcdCall, ranges: readonly RangeRequest[], serializable: boolean): Promise<ReadAnswer> {
    if (serializable || ranges.some(({ rangeEnd, revision = 0 }) => rangeEnd !== undefined || revision !== 0))
      return this.ask(call, ranges, serializable);
    const weight = ranges.reduce((sum, { keysOnly }) => sum + (keysOnly === true ? 1 : VALUE_WEIGHT), 0);
    if (this.weight + weight > READS_AT_ONCE) this.send();
    this.weight += weight;
    return new Promise((resolve) => {
      if (this.waiting.push({ call, ranges, resolve }) > 1) return;
      if (this.inFlight === 0) this.etcd.clock.endOfTurn(() => this.send());
      else this.cancel = this.etcd.clock.after(READ_GATHER_MS, () => this.send());
    });
  }

  private send(): void {
    const { waiting } = this;
    if (waiting.length === 0) return;
    this.cancel?.();
    this.waiting = [];
    this.weight = 0;
    this.inFlight += 1;
    void this.askFor(waiting).then(() => {
      if (--this.inFlight === 0) this.send();
    });
  }

  private async askFor(waiting: readonly Waiting[]): Promise<void> {
    const shared = this.etcd.newCall(Math.min(...waiting.map(({ call }) => call.leftMs)));
    const batch: RangeRequest[] = [];
    for (const { ranges } of waiting) batch.push(...ranges);
    const asked = this.ask(shared, batch, false);
    try {
      const { responses, revision } = await asked;
      for (const { call, ranges, resolve } of waiting) {
        call.revision = revision;
        resolve({ responses: responses.splice(0, ranges.length), revision });
      }
    } catch (error) {
      // Retry the reads of a failed batch separately, so that one denied key or expired call does not fail the others.
      const isTransient = error instanceof EtcdError && error.isTransient;
      for (const { call, ranges, resolve } of waiting) {
        const isOwn = waiting.length === 1 || (isTransient && call.leftMs < SEPARATE_RETRY_MIN_MS);
        resolve(isOwn ? asked : this.ask(call, ranges, false));
      }
    }
  }

  private async ask(
    call: EtcdCall,
    ranges: readonly RangeRequest[],
    serializable: boolean,
  ): Promise<ReadAnswer> {
    const { etcd, rights } = this;
    const { epoch } = rights;
    const reading = readingOf([...ranges, ...rights.questions], serializable);
    const { header, responses } = await etcd.exchange(
      call,
      serializable ? "local" : this.requestKind,
      reading,
    );
    if (epoch !== rights.epoch) return this.ask(call, ranges, serializable);
    const revision = Number(header!.revision);
    rights.answered(responses.splice(ranges.length), revision, epoch);
    return { responses, revision };
  }
}
