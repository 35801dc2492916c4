import { jsonData } from "../../../base/json-data.ts";
import type { KvEntry } from "./entries.ts";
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
