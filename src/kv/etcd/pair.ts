import type { ResponseOp__Output } from "../gen/etcd.ts";
import { KV_KEY_MAX, KV_VALUE_MAX, type KvPair, KvStatus } from "../gen/kv.ts";
import { Refused } from "./errors.ts";
import { NO_KEY, shownKey } from "./keys.ts";

export interface EtcdPair extends KvPair {
  /** The lease id in decimal, or "0" if the key has no lease. */
  readonly lease: string;
}

/** The protobuf tags of a KeyValue's fields: the field number times 8, plus 2 for a length-delimited field. */
const KEY = 10;
const CREATE_REVISION = 16;
const MOD_REVISION = 24;
const VERSION = 32;
const VALUE = 42;
const LEASE = 48;

/** Decodes a KeyValue of `idl/etcd.proto`. Key and value are views of it. */
export function pairOf(bytes: Uint8Array): EtcdPair {
  const pair = { key: NO_KEY, value: NO_KEY, createRevision: 0, modRevision: 0, keyVersion: 0, lease: "0" };
  const { buffer, byteOffset, length } = bytes;
  for (let at = 0; at < length;) {
    const tag = bytes[at++]!;
    const first = at;
    let number = 0;
    for (let factor = 1, byte = 0x80; byte >= 0x80; factor *= 0x80) {
      byte = bytes[at++]!;
      number += (byte & 0x7f) * factor;
    }
    const end = (tag & 7) === 2 ? at + number : at;
    if (end > length) throw new Refused(KvStatus.KV_UNAVAILABLE, "etcd returned a truncated key-value pair");
    if (tag === KEY) pair.key = new Uint8Array(buffer, byteOffset + at, number);
    else if (tag === VALUE) pair.value = new Uint8Array(buffer, byteOffset + at, number);
    else if (tag === CREATE_REVISION) pair.createRevision = number;
    else if (tag === MOD_REVISION) pair.modRevision = number;
    else if (tag === VERSION) pair.keyVersion = number;
    else if (tag === LEASE) pair.lease = int64Text(bytes.subarray(first, at));
    at = end;
  }
  return pair;
}

function int64Text(varint: Uint8Array): string {
  return String(
    BigInt.asIntN(
      64,
      varint.reduceRight((sum, byte) => (sum << 7n) | BigInt(byte & 0x7f), 0n),
    ),
  );
}

export function pairsIn(response: ResponseOp__Output | undefined): EtcdPair[] {
  return response?.range?.kvs.map(pairOf) ?? [];
}

/** Checks that a pair is within the size limits of `idl/kv.x`, which etcd's own clients can exceed. */
export function isCarriable({ key, value }: KvPair): boolean {
  return key.length <= KV_KEY_MAX && value.length <= KV_VALUE_MAX;
}

/** Throws `Refused` if the pair is too large for a response. */
export function requireCarriable(pair: KvPair): void {
  if (isCarriable(pair)) return;
  const { key, value, modRevision } = pair;
  const what = key.length > KV_KEY_MAX ? `a key of ${key.length} bytes` : `a value of ${value.length} bytes`;
  throw new Refused(
    KvStatus.KV_TOO_LARGE,
    `${shownKey(key)} was written to etcd in revision ${modRevision} with ${what}; responses are limited to keys of ${KV_KEY_MAX} bytes and values of ${KV_VALUE_MAX} bytes`,
  );
}
