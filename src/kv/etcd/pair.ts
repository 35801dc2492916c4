import type { KeyValue__Output, ResponseOp__Output } from "../gen/etcd.ts";
import { KV_KEY_MAX, KV_VALUE_MAX, type KvPair, KvStatus } from "../gen/kv.ts";
import { Refused } from "./errors.ts";
import { shownKey } from "./keys.ts";

export interface EtcdPair extends KvPair {
  /** In decimal; "0": none. */
  readonly lease: string;
}

export function pairOf({
  key,
  value,
  createRevision,
  modRevision,
  version,
  lease,
}: KeyValue__Output): EtcdPair {
  return {
    key,
    value,
    createRevision: Number(createRevision),
    modRevision: Number(modRevision),
    keyVersion: Number(version),
    lease,
  };
}

export function pairsIn(response: ResponseOp__Output | undefined): EtcdPair[] {
  return response?.range?.kvs.map(pairOf) ?? [];
}

/** etcd's own clients can write more than `idl/kv.x` can carry. */
export function isCarriable({ key, value }: KvPair): boolean {
  return key.length <= KV_KEY_MAX && value.length <= KV_VALUE_MAX;
}

/** @throws Refused */
export function requireCarriable(pair: KvPair): void {
  if (isCarriable(pair)) return;
  const { key, value, modRevision } = pair;
  const what = key.length > KV_KEY_MAX ? `a key of ${key.length} bytes` : `a value of ${value.length} bytes`;
  throw new Refused(
    KvStatus.KV_TOO_LARGE,
    `${shownKey(key)} was written to etcd in revision ${modRevision} with ${what}; an answer can carry keys of ${KV_KEY_MAX} bytes and values of ${KV_VALUE_MAX}`,
  );
}
