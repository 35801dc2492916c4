/**
 * Cached members of the typed-array prototype. V8 (Node 20) does not resolve these look-ups at compile time,
 * so each would cost as much as writing five numbers.
 */
const prototype: Uint8Array = Object.getPrototypeOf(Uint8Array.prototype);

const { set } = prototype;
const getBuffer = getter("buffer") as (this: Uint8Array) => ArrayBufferLike;
const getByteOffset = getter("byteOffset") as (this: Uint8Array) => number;
/** Yields undefined for anything but a typed array. */
const getTag = getter(Symbol.toStringTag) as (this: unknown) => string | undefined;

function getter(property: string | symbol): () => unknown {
  const get = Object.getOwnPropertyDescriptor(prototype, property)?.get;
  if (get === undefined) throw new TypeError(`typed arrays have no ${String(property)}`);
  return get;
}

/** `bytes.buffer` */
export function bufferOf(bytes: Uint8Array): ArrayBufferLike {
  return getBuffer.call(bytes);
}

/** `bytes.byteOffset` */
export function byteOffsetOf(bytes: Uint8Array): number {
  return getByteOffset.call(bytes);
}

/** `target.set(source, at)` */
export function copyInto(target: Uint8Array, source: Uint8Array, at: number): void {
  set.call(target, source, at);
}

/** Whether it is a Uint8Array, or a Buffer, of whatever realm; `instanceof` knows only those of this one. */
export function isUint8Array(value: unknown): boolean {
  return value instanceof Uint8Array || getTag.call(value) === "Uint8Array";
}
