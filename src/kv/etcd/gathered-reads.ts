import type { RangeRequest, ResponseOp__Output } from "../gen/etcd.ts";
import type { EtcdClient, Manner } from "./client.ts";
import { EtcdError } from "./errors.ts";
import type { EtcdCall } from "./etcd-call.ts";
import { readingOf } from "./range-requests.ts";
import type { StoredRights } from "./stored-rights.ts";

/** Below etcd's default of 128 operations in a transaction. */
export const READS_AT_ONCE = 100;
/** A read with its value counts as so many, so that an answer of the largest values still fits. */
const VALUE_WEIGHT = 3;
/** The longest that reads wait for the request before them. */
const GATHER_MS = 2;
/** A call with less time left does not try again by itself. */
const LAST_MS = 500;

export interface ReadAnswer {
  readonly responses: ResponseOp__Output[];
  /** Of the store. */
  readonly revision: number;
}

interface Waiting {
  readonly call: EtcdCall;
  readonly ranges: readonly RangeRequest[];
  readonly resolve: (answer: ReadAnswer | Promise<ReadAnswer>) => void;
}

/**
 * Sends reads to etcd, and with each request asks whether the rights have changed. Linearizable reads of single keys that
 * wait together go as one batch. None joins a request that has left, so each sees all that was written before it.
 */
export class GatheredReads {
  private readonly etcd: EtcdClient;
  private readonly rights: StoredRights;
  private readonly manner: Manner;
  private waiting: Waiting[] = [];
  private weight = 0;
  private underWay = 0;
  private cancel: (() => void) | undefined;

  constructor(etcd: EtcdClient, rights: StoredRights, manner: Manner = "repeatable") {
    this.manner = manner;
    this.etcd = etcd;
    this.rights = rights;
  }

  /** @throws EtcdError (the promise) */
  read(call: EtcdCall, ranges: readonly RangeRequest[], serializable: boolean): Promise<ReadAnswer> {
    if (serializable || ranges.some(({ rangeEnd, revision = 0 }) => rangeEnd !== undefined || revision !== 0))
      return this.ask(call, ranges, serializable);
    const weight = ranges.reduce((sum, { keysOnly }) => sum + (keysOnly === true ? 1 : VALUE_WEIGHT), 0);
    if (this.weight + weight > READS_AT_ONCE) this.send();
    this.weight += weight;
    return new Promise((resolve) => {
      if (this.waiting.push({ call, ranges, resolve }) > 1) return;
      if (this.underWay === 0) this.etcd.clock.endOfTurn(() => this.send());
      else this.cancel = this.etcd.clock.after(GATHER_MS, () => this.send());
    });
  }

  private send(): void {
    const { waiting } = this;
    if (waiting.length === 0) return;
    this.cancel?.();
    this.waiting = [];
    this.weight = 0;
    this.underWay += 1;
    void this.askFor(waiting).then(() => {
      if (--this.underWay === 0) this.send();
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
      // One key that is denied, or one call whose time is over, must not fail the others.
      const isPassing = error instanceof EtcdError && error.isPassing;
      for (const { call, ranges, resolve } of waiting) {
        const isOwn = waiting.length === 1 || (isPassing && call.leftMs < LAST_MS);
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
    const { header, responses } = await etcd.exchange(call, serializable ? "local" : this.manner, reading);
    if (epoch !== rights.epoch) return this.ask(call, ranges, serializable);
    const revision = Number(header!.revision);
    rights.answered(responses.splice(ranges.length), revision, epoch);
    return { responses, revision };
  }
}
