import type { XdrReader, XdrWriter } from "../xdr/index.ts";

export type Json = null | boolean | number | string | readonly Json[] | { readonly [key: string]: Json };

/** The JSON form of one type within another. Its errors get their path from those around it. */
export interface Part {
  readonly decode: (reader: XdrReader) => Json;
  readonly encode: (writer: XdrWriter, value: unknown) => void;
}

export function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** The value of an object that has this key and no other; else undefined. */
export function onlyValue(value: unknown, key: string): unknown {
  return isObject(value) && Object.keys(value).length === 1 && Object.hasOwn(value, key)
    ? value[key]
    : undefined;
}
