/** Returns the type name of a typed array, or undefined for any other value. */
const getTag = Object.getOwnPropertyDescriptor(
  Object.getPrototypeOf(Uint8Array.prototype),
  Symbol.toStringTag,
)!.get as (this: unknown) => string | undefined;

/** Whether `value` is a Uint8Array or a Buffer. Unlike `instanceof`, this also recognises arrays from other realms. */
export function isUint8Array(value: unknown): boolean {
  return value instanceof Uint8Array || getTag.call(value) === "Uint8Array";
}
