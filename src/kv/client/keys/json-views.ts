import { jsonData } from "../../../base/json-data.ts";
import type { KvEntry } from "./entries.ts";
import type { KvPair } from "./results.ts";

/* The JSON form of keys and changes, shared by the HTTP API and `kv_client --output json`. */

export interface JsonViewOptions {
  /** Whether to include the value. Defaults to true. */
  readonly values?: boolean;
  /** Whether to use hex even for valid UTF-8. Defaults to false. */
  readonly hex?: boolean;
}

export function pairJson(
  pair: KvPair,
  { values = true, hex }: JsonViewOptions = {},
): Record<string, unknown> {
  const { key, value, createRevision, modRevision, keyVersion } = pair;
  return {
    ...jsonData("key", key, hex),
    ...(values && jsonData("value", value, hex)),
    createRevision,
    modRevision,
    keyVersion,
  };
}

export function entryJson(entry: KvEntry, options: JsonViewOptions = {}): Record<string, unknown> {
  const { key, size, lease, isExpiryUnknown, isLevel } = entry;
  return isLevel
    ? jsonData("level", key, options.hex)
    : { ...pairJson(entry, options), size, lease, isExpiryUnknown };
}

export function changeJson(
  change: KvPair & { readonly kind: string },
  options: JsonViewOptions = {},
): Record<string, unknown> {
  const { kind, key, modRevision } = change;
  return kind === "delete"
    ? { kind, ...jsonData("key", key, options.hex), modRevision }
    : { kind, ...pairJson(change, options) };
}
