/**
 * Cached members of the typed-array prototype. V8 (Node 20) does not resolve these look-ups at compile time,
 * so each would cost as much as writing five numbers.
 */
const prototype: Uint8Array = Object.getPrototypeOf(Uint8Array.prototype);

const { set } = prototype;
const getBuffer = getter("buffer") as (this: Uint8Array) => ArrayBufferLike;
const getByteOffset = getter("byteOffset") as (this: Uint8Array) => number;
/** Returns the type name of a typed array, or undefined for any other value. */
const getTag = getter(Symbol.toStringTag) as (this: unknown) => string | undefined;

function getter(property: string | symbol): () => unknown {
  const get = Object.getOwnPropertyDescriptor(prototype, property)?.get;
  if (get === undefined) throw new TypeError(`typed arrays have no ${String(property)}`);
  return get;
}

/** A faster equivalent of `bytes.buffer`. */
export function bufferOf(bytes: Uint8Array): ArrayBufferLike {
  return getBuffer.call(bytes);
}

/** A faster equivalent of `bytes.byteOffset`. */
export function byteOffsetOf(bytes: Uint8Array): number {
  return getByteOffset.call(bytes);
}

/** A faster equivalent of `target.set(source, at)`. */
export function copyInto(target: Uint8Array, source: Uint8Array, at: number): void {
  set.call(target, source, at);
}

/** Whether `value` is a Uint8Array or a Buffer. Unlike `instanceof`, this also recognises arrays from other realms. */
export function isUint8Array(value: unknown): boolean {
  return value instanceof Uint8Array || getTag.call(value) === "Uint8Array";
}
