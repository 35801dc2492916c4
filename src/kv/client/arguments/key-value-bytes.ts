import { Buffer } from "node:buffer";
import { kindOf } from "../../../base/options.ts";
import { isUint8Array } from "../../../xdr/typed-array.ts";
import { KV_KEY_MAX, KV_VALUE_MAX } from "../../gen/kv.ts";
import { endOfPrefix } from "../../protocol/key-prefix.ts";
import { KvLimitError } from "../errors.ts";
import { copyBytes } from "./argument-copies.ts";

export { endOfPrefix };

/** A key or a value. Strings are encoded as UTF-8, and bytes are sent unchanged. */
export type KvBytes = string | Uint8Array;

/** Converts a key to bytes. Throws a `TypeError` for a wrong type, and a `KvLimitError` if it is empty or too long. */
export function keyBytes(key: KvBytes): Uint8Array {
  const bytes = boundBytes("key", key);
  if (bytes.length === 0) throw new KvLimitError("the key is empty; a key must have at least 1 byte");
  return bytes;
}

/**
 * Like `keyBytes`, but for the bound of a key range, which may be empty to mean "unbounded".
 * @param name  the argument's name, for error messages
 */
export function boundBytes(name: string, key: KvBytes): Uint8Array {
  const bytes = toBytes(name, key);
  if (bytes.length <= KV_KEY_MAX) return bytes;
  throw new KvLimitError(`the key has ${bytes.length} bytes; the limit is ${KV_KEY_MAX}`);
}

/** Converts a value to bytes. Throws a `TypeError` for a wrong type, and a `KvLimitError` if it is too long. */
export function valueBytes(value: KvBytes): Uint8Array {
  const bytes = toBytes("value", value);
  if (bytes.length <= KV_VALUE_MAX) return bytes;
  throw new KvLimitError(`the value has ${bytes.length} bytes; the limit is ${KV_VALUE_MAX}`);
}

/** Returns the smallest valid key greater than `key`, or an empty array if `key` is the greatest possible key. */
export function keyAfter(key: Uint8Array): Uint8Array {
  // Append a zero byte. If the key already has the maximum length, return the first key without this prefix instead.
  return key.length < KV_KEY_MAX ? Buffer.concat([key, Buffer.alloc(1)]) : endOfPrefix(key);
}

/**
 * Encodes text as UTF-8, and copies bytes so that the caller can reuse its buffer.
 * @param name  the argument's name, for error messages
 * @throws TypeError if `data` is neither a string nor a Uint8Array, or is text that UTF-8 cannot represent
 */
export function toBytes(name: string, data: KvBytes): Uint8Array {
  if (typeof data === "string") return utf8Of(name, data);
  if (isUint8Array(data)) return copyBytes(data);
  throw new TypeError(`${name} must be a string or a Uint8Array; got ${kindOf(data)}`);
}

function utf8Of(name: string, text: string): Uint8Array {
  if (text.isWellFormed()) return Buffer.from(text);
  throw new TypeError(
    `${name} has half of a surrogate pair, which UTF-8 cannot represent; call toWellFormed() first, or pass bytes`,
  );
}
