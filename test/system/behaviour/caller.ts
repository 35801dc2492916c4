import { randomBytes } from "node:crypto";
import * as assert from "uvu/assert";
import {
  type KvCondition,
  KvConsistency,
  type KvDeleteResult,
  type KvEvent,
  type KvGetArgs,
  type KvGetResult,
  type KvListArgs,
  type KvListResult,
  KvListWhat,
  type KvLockArgs,
  type KvLockResult,
  type KvPutResult,
  type KvRangeArgs,
  type KvRangeResult,
  type KvSpan,
  KvStatus,
  type KvTxnResult,
  type KvV1Client,
  type KvWatchArgs,
  type KvWatchResult,
  KvWhen,
} from "../../../src/kv/gen/kv.ts";
import { endOfPrefix } from "../../../src/kv/protocol/key-prefix.ts";
import { type BranchText, op, txnArgs } from "../../support/transactions.ts";

export const B = (text: string): Buffer => Buffer.from(text, "latin1");
export const T = (bytes: Uint8Array): string => Buffer.from(bytes).toString("latin1");

interface Turn {
  readonly session: Uint8Array;
  readonly sequence: number;
}

/** The first write of a new session. */
export function firstTurn(): Turn {
  return { session: randomBytes(8), sequence: 1 };
}

export function under(prefix: string): KvSpan {
  return { start: B(prefix), end: endOfPrefix(B(prefix)) };
}

export function granted<R extends { status: KvStatus }>(result: R): Extract<R, { ok: unknown }>["ok"] {
  if ("ok" in result) return result.ok;
  throw new Error(`refused: ${JSON.stringify(result)}`);
}

export function assertStatus(
  result: { status: KvStatus; message?: string },
  status: keyof typeof KvStatus,
  message?: RegExp,
): void {
  assert.is(
    result.status,
    KvStatus[status],
    `${status} is expected, not ${result.status}: ${result.message}`,
  );
  if (message !== undefined) assert.match(result.message!, message, result.message);
}

const conditionOf = (modRevision?: number): KvCondition =>
  modRevision === undefined ? { when: KvWhen.KV_ALWAYS } : { when: KvWhen.KV_IF_REVISION, modRevision };
const NOW = { revision: 0, consistency: KvConsistency.KV_LINEARIZABLE };

/** Calls as a program with stock stubs does: each once, and with defaults for what a test does not name. */
export class Caller {
  readonly stub: KvV1Client;

  constructor(stub: KvV1Client) {
    this.stub = stub;
  }

  async put(key: string, value: string, ifRevision?: number, turn: Turn = firstTurn()): Promise<KvPutResult> {
    return (
      await this.stub.put({ ...turn, key: B(key), value: B(value), condition: conditionOf(ifRevision) })
    ).result;
  }

  /** Puts keys that are their own values, and resolves with the last revision. */
  async fill(...keys: string[]): Promise<number> {
    let revision = 0;
    while (keys.length > 0)
      ({ revision } = granted(
        await this.txn([{ ops: keys.splice(0, 100).map((key) => ({ kind: "KV_OP_PUT", key, value: key })) }]),
      ));
    return revision;
  }

  async delete(key: string, ifRevision?: number, turn: Turn = firstTurn()): Promise<KvDeleteResult> {
    return (await this.stub.delete({ ...turn, key: B(key), condition: conditionOf(ifRevision) })).result;
  }

  async get(key: string, more: Partial<KvGetArgs> = {}): Promise<KvGetResult> {
    return (await this.stub.get({ key: B(key), ...NOW, ...more })).result;
  }

  async value(key: string, more: Partial<KvGetArgs> = {}): Promise<string | undefined> {
    const result = await this.get(key, more);
    if ("pair" in result) return T(result.pair.value);
    assertStatus(result, "KV_NOT_FOUND");
    return undefined;
  }

  async range(prefix: string, more: Partial<KvRangeArgs> = {}): Promise<KvRangeResult> {
    return (await this.stub.range({ ...under(prefix), limit: 0, ...NOW, ...more })).result;
  }

  async list(
    prefix: string,
    what: keyof typeof KvListWhat,
    more: Partial<KvListArgs> = {},
  ): Promise<KvListResult> {
    const usual = { backwards: false, separator: 0x2f, limit: 0, from: B("") };
    return (await this.stub.list({ span: under(prefix), what: KvListWhat[what], ...usual, ...NOW, ...more }))
      .result;
  }

  async txn(branches: readonly BranchText[], turn: Turn = firstTurn()): Promise<KvTxnResult> {
    return (await this.stub.txn({ ...txnArgs(branches), ...turn })).result;
  }

  async bind(key: string, lease: Uint8Array): Promise<KvTxnResult> {
    const ops = [{ ...op({ kind: "KV_OP_PUT", key, value: "1" }), lease }];
    return (await this.stub.txn({ ...firstTurn(), branches: [{ checks: [], ops }] })).result;
  }

  async watch(prefix: string, from: number, more: Partial<KvWatchArgs> = {}): Promise<KvWatchResult> {
    return (
      await this.stub.watch({
        cluster: 0,
        from,
        spans: [under(prefix)],
        flags: 0,
        waitMs: 0,
        gatherMs: 0,
        ...more,
      })
    ).result;
  }

  /** Watches until it has heard of `count` changes. */
  async events(
    prefix: string,
    from: number,
    count: number,
    more: Partial<KvWatchArgs> = {},
  ): Promise<KvEvent[]> {
    const { events, next } = granted(await this.watch(prefix, from, { waitMs: 60_000, ...more }));
    return events.length >= count
      ? [...events]
      : [...events, ...(await this.events(prefix, next, count - events.length, more))];
  }

  async lock(name: string, more: Partial<KvLockArgs> = {}): Promise<KvLockResult> {
    return (
      await this.stub.lock({
        ...firstTurn(),
        name: B(name),
        value: B(""),
        ttlMs: 120_000,
        onlyIfFree: false,
        ...more,
      })
    ).result;
  }

  async lockWait(place: Uint8Array, waitMs = 0): Promise<KvLockResult> {
    return (await this.stub.lockWait({ place, waitMs })).result;
  }
}

/** What the KV program must do, by name. `a` and `b` call two servers of one store. */
export type Behaviours = Record<string, (a: Caller, b: Caller) => Promise<void>>;
