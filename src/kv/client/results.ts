import { copyInto } from "../../xdr/typed-array.ts";
import type { KvHeader, KvServerStatus, KvPair as WirePair } from "../gen/kv.ts";
import type { KvError } from "./errors.ts";

/** A key, its value, and the writes that made it what it is. The bytes belong to the caller. */
export interface KvPair extends WirePair {
  readonly key: Buffer;
  readonly value: Buffer;
}

/** The pairs of one answer, in the order of their keys' bytes. */
export interface KvRange {
  readonly pairs: readonly KvPair[];
  /** There are more, after the last of `pairs`. */
  readonly more: boolean;
  /** The store's revision that was read. */
  readonly revision: number;
}

/** A key, or a level: all keys that begin so. */
export interface KvKeyEntry {
  /** Of a level with the separator, which is its last byte. */
  readonly key: Buffer;
  readonly isLevel: boolean;
}

/** The keys of one answer, in the order of their bytes or backwards. */
export interface KvKeyList {
  readonly entries: readonly KvKeyEntry[];
  /** There are more, after the last of `entries`. */
  readonly more: boolean;
  /** The store's revision that was read. */
  readonly revision: number;
}

/** What one server says of itself, or why it says nothing. */
export type KvServerReport =
  | {
      readonly up: true;
      /** `host:port`, as the client was given it. */
      readonly address: string;
      readonly header: KvHeader;
      readonly status: KvServerStatus;
    }
  | {
      readonly up: false;
      readonly address: string;
      /** One line for people. */
      readonly reason: string;
      readonly error: KvError;
    };

/** A pair with bytes of its own. Those from the wire are views that would keep the whole answer in memory. */
export function ownPair(pair: WirePair): KvPair {
  const { key, value, createRevision, modRevision, keyVersion } = pair;
  return { key: ownBytes(key), value: ownBytes(value), createRevision, modRevision, keyVersion };
}

/** As `Buffer.from`, which first has to find out what it was given. */
export function ownBytes(bytes: Uint8Array): Buffer {
  const copy = Buffer.allocUnsafe(bytes.length);
  copyInto(copy, bytes, 0);
  return copy;
}
