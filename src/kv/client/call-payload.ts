import { isUint8Array } from "../../xdr/typed-array.ts";

const SHARED_COPY_MIN_BYTES = 1_024;

/** The latest copy of each large buffer, so that writing one value to many keys needs only one copy. */
const copies = new WeakMap<Uint8Array, Buffer>();

/** Returns the total size of the keys, values and other buffers in a call's arguments. */
export function payloadBytes(args: unknown): number {
  // Calls for a single key are the most common, and need no search.
  const { key, value } = (args ?? {}) as { key?: Uint8Array; value?: Uint8Array };
  return key === undefined ? nestedBytes(args) : key.length + (value?.length ?? 0);
}

function nestedBytes(args: unknown): number {
  if (typeof args !== "object" || args === null) return 0;
  if (ArrayBuffer.isView(args)) return args.byteLength;
  let bytes = 0;
  if (Array.isArray(args)) for (const item of args) bytes += nestedBytes(item);
  else for (const name in args) bytes += nestedBytes((args as Record<string, unknown>)[name]);
  return bytes;
}

/** Copies a call's arguments, so that later changes to the caller's buffers do not affect the call. */
export function copyArguments<Args>(args: Args): Args {
  if (typeof args !== "object" || args === null) return args;
  if (isUint8Array(args)) return copyBytes(args as Args & Uint8Array) as Args;
  if (Array.isArray(args)) return args.map(copyArguments) as Args;
  const copy = { ...args };
  for (const name in copy) copy[name] = copyArguments(copy[name]);
  return copy;
}

function copyBytes(bytes: Uint8Array): Uint8Array {
  if (bytes.length < SHARED_COPY_MIN_BYTES) return Buffer.from(bytes);
  const earlier = copies.get(bytes);
  if (earlier?.equals(bytes)) return earlier;
  const copy = Buffer.from(bytes);
  copies.set(bytes, copy);
  return copy;
}
