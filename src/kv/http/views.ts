import { jsonData } from "../../base/json-data.ts";
import type { KvEntry } from "../client/entries.ts";
import type { KvPair } from "../client/results.ts";

/* The names are those of `kv_client --output json`. */

export function pairJson(pair: KvPair, hasValue: boolean = true): object {
  const { key, value, createRevision, modRevision, keyVersion } = pair;
  return {
    ...jsonData("key", key),
    ...(hasValue && jsonData("value", value)),
    createRevision,
    modRevision,
    keyVersion,
  };
}

export function entryJson(entry: KvEntry, hasValue: boolean): object {
  const { key, size, lease, isExpiryUnknown, isLevel } = entry;
  return isLevel ? jsonData("level", key) : { ...pairJson(entry, hasValue), size, lease, isExpiryUnknown };
}

export function changeJson(change: KvPair & { readonly kind: string }, hasValue: boolean = true): object {
  const { kind, key, modRevision } = change;
  return kind === "delete"
    ? { kind, ...jsonData("key", key), modRevision }
    : { kind, ...pairJson(change, hasValue) };
}
