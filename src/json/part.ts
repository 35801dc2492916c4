import type { XdrReader, XdrWriter } from "../xdr/index.ts";

export type Json = null | boolean | number | string | readonly Json[] | { readonly [key: string]: Json };

/** The JSON codec for one component of a value. The enclosing codecs add the path to its errors. */
export interface Part {
  readonly decode: (reader: XdrReader) => Json;
  readonly encode: (writer: XdrWriter, value: unknown) => void;
}

export function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Returns `value[key]` if `value` is an object with only that key, or undefined otherwise. */
export function onlyValue(value: unknown, key: string): unknown {
  return isObject(value) && Object.keys(value).length === 1 && Object.hasOwn(value, key)
    ? value[key]
    : undefined;
}
