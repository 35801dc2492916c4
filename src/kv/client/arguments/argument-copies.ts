/** Calls are queued and resent, so the client copies each buffer before it returns control to the caller. */
import { Buffer } from "node:buffer";
import { isUint8Array } from "../../../xdr/typed-array.ts";

const SHARED_COPY_MIN_BYTES = 4_096;

/** The latest copy of each large buffer, so that writing one value to many keys needs only one copy. */
const copies = new WeakMap<Uint8Array, WeakRef<Buffer>>();

/** Returns a copy, which may be shared and must not be changed. */
export function copyBytes(bytes: Uint8Array): Uint8Array {
  if (bytes.length < SHARED_COPY_MIN_BYTES) return pooledBytes(bytes);
  const earlier = copies.get(bytes)?.deref();
  if (earlier?.equals(bytes)) return earlier;
  const copy = pooledBytes(bytes);
  copies.set(bytes, new WeakRef(copy));
  return copy;
}

/** Copies bytes into Node's pool, which is the fastest memory for a short life, such as that of an argument. */
export function pooledBytes(bytes: Uint8Array): Buffer<ArrayBuffer> {
  const copy = Buffer.allocUnsafe(bytes.length);
  copy.set(bytes);
  return copy;
}

/** Copies a key that is validated later. */
export function copyKey<Key>(key: Key): Key {
  return isUint8Array(key) ? (copyBytes(key as Key & Uint8Array) as Key) : key;
}
