import {
  type KvCondition,
  type KvDeleteArgs,
  type KvLockArgs,
  type KvPutArgs,
  KvStatus,
  KvV1Client,
  KvWhen,
  kvDeleteArgsCodec,
  kvDeleteResultCodec,
  kvLockArgsCodec,
  kvLockResultCodec,
  kvPutArgsCodec,
  kvPutResultCodec,
  kvTxnArgsCodec,
  kvTxnResultCodec,
} from "../../../../src/kv/gen/kv.ts";
import type { RpcClient } from "../../../../src/oncrpc/index.ts";
import { encodeXdr } from "../../../../src/xdr/index.ts";
import { type BranchText, txnArgs } from "../../../support/transactions.ts";
import { type Retry, type Truth, toBytes, toText } from "../truth.ts";

const ALWAYS: KvCondition = { when: KvWhen.KV_ALWAYS };

/** Writes to a server, and remembers what it was told. */
export class Chronicle {
  readonly writes: Truth["writes"][number][] = [];
  private readonly last = new Map<string, Retry>();
  private readonly sequences = new Map<string, number>();

  get retries(): Retry[] {
    return [...this.last.values()];
  }

  /** @param session  eight characters */
  async put(
    rpc: RpcClient,
    session: string,
    key: string,
    value: string,
    condition: KvCondition = ALWAYS,
  ): Promise<void> {
    const args: KvPutArgs = { ...this.next(session), key: toBytes(key), value: toBytes(value), condition };
    const { result } = await new KvV1Client(rpc).put(args);
    if (result.status === KvStatus.KV_OK) this.happened(result.ok.revision, { key, value });
    this.remember(session, "put", encodeXdr(kvPutArgsCodec, args), encodeXdr(kvPutResultCodec, result));
  }

  async delete(rpc: RpcClient, session: string, key: string): Promise<void> {
    const args: KvDeleteArgs = { ...this.next(session), key: toBytes(key), condition: ALWAYS };
    const { result } = await new KvV1Client(rpc).delete(args);
    if (result.status === KvStatus.KV_OK) this.happened(result.ok.revision, { key });
    this.remember(
      session,
      "delete",
      encodeXdr(kvDeleteArgsCodec, args),
      encodeXdr(kvDeleteResultCodec, result),
    );
  }

  /** What it changes is not among `writes`. */
  async txn(rpc: RpcClient, session: string, ...branches: readonly BranchText[]): Promise<void> {
    const args = { ...txnArgs(branches), ...this.next(session) };
    const { result } = await new KvV1Client(rpc).txn(args);
    this.remember(session, "txn", encodeXdr(kvTxnArgsCodec, args), encodeXdr(kvTxnResultCodec, result));
  }

  /** @returns the place, which is not among `writes` */
  async lock(rpc: RpcClient, session: string, name: string, ttlMs: number): Promise<string> {
    const args: KvLockArgs = {
      ...this.next(session),
      name: toBytes(name),
      value: toBytes(session),
      ttlMs,
      onlyIfFree: false,
    };
    const { result } = await new KvV1Client(rpc).lock(args);
    if (result.status !== KvStatus.KV_OK) throw new Error(result.message);
    this.remember(session, "lock", encodeXdr(kvLockArgsCodec, args), encodeXdr(kvLockResultCodec, result));
    return toText(result.ok.place);
  }

  private next(session: string): { session: Uint8Array; sequence: number } {
    const sequence = (this.sequences.get(session) ?? 0) + 1;
    this.sequences.set(session, sequence);
    return { session: toBytes(session), sequence };
  }

  private happened(revision: number, write: Truth["writes"][number]): void {
    this.writes.push(write);
    if (revision !== this.writes.length)
      throw new Error(`revision ${revision} follows ${this.writes.length - 1}`);
  }

  private remember(session: string, call: Retry["call"], args: Uint8Array, result: Uint8Array): void {
    this.last.set(session, { call, args: toHex(args), result: toHex(result) });
  }
}

function toHex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("hex");
}
