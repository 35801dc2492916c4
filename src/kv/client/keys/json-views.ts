import { hexOf, jsonData, textIfUtf8 } from "../../../base/json-data.ts";
import type { KvPair as WirePair } from "../../gen/kv.ts";
import type { EntryView } from "./entries.ts";
import type { KvPair } from "./results.ts";
import type { KvLogEntry } from "./revision-log.ts";
import type { KvChangeStamp } from "./stamps.ts";

/* The JSON form of keys and changes, shared by the HTTP API and `kv_client --output json`. */

export interface JsonViewOptions {
  /** Whether to include the value. Defaults to true. */
  readonly values?: boolean;
  /** Whether to use hex even for valid UTF-8. Defaults to false. */
  readonly hex?: boolean;
}

type Json = Record<string, unknown>;

export function pairJson(pair: WirePair, options: JsonViewOptions = {}): Json {
  return addPair({}, pair, options);
}

export function entryJson(entry: EntryView, options: JsonViewOptions = {}): Json {
  if (entry.isLevel) return jsonData("level", entry.key, options.hex);
  const json = addPair({}, entry, options);
  json["size"] = entry.size;
  if (entry.lease !== undefined) json["lease"] = entry.lease;
  if (entry.isExpiryUnknown) json["isExpiryUnknown"] = true;
  return json;
}

export function changeJson(
  change: WirePair & { readonly kind: string },
  options: JsonViewOptions = {},
): Json {
  const { kind, key, modRevision } = change;
  return kind === "delete"
    ? { kind, ...jsonData("key", key, options.hex), modRevision }
    : addPair({ kind }, change, options);
}

/** Adds a pair's fields to `json`. It runs for each key of a list, where `jsonData` and spreads would be too slow. */
function addPair(json: Json, pair: WirePair, { values = true, hex = false }: JsonViewOptions): Json {
  const key = hex ? undefined : textIfUtf8(pair.key);
  if (key === undefined) json["keyHex"] = hexOf(pair.key);
  else json["key"] = key;
  if (values) {
    const value = hex ? undefined : textIfUtf8(pair.value);
    if (value === undefined) json["valueHex"] = hexOf(pair.value);
    else json["value"] = value;
  }
  json["createRevision"] = pair.createRevision;
  json["modRevision"] = pair.modRevision;
  json["keyVersion"] = pair.keyVersion;
  return json;
}

/** An unknown time or author is null. */
export function stampJson({ time, author, isExpiry }: KvChangeStamp): Record<string, unknown> {
  return { time: time?.toISOString() ?? null, author: author ?? null, isExpiry };
}

export function logEntryJson(entry: KvLogEntry, options: JsonViewOptions = {}): Record<string, unknown> {
  const { values = true, hex } = options;
  const previousJson = (previous: KvPair | undefined): object | null =>
    previous === undefined
      ? null
      : { ...jsonData("value", previous.value, hex), modRevision: previous.modRevision };
  const changes = entry.changes.map((change) => ({
    ...changeJson(change, options),
    ...(values && { previous: previousJson(change.previous) }),
  }));
  return { revision: entry.revision, ...stampJson(entry), changes };
}
