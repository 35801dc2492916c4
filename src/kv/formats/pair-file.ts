/**
 * This folder turns the bytes of files into pairs, and back. Start reading here, where `pairsOfFile` reads the JSON that export,
 * range, etcdctl and consul print. The fields of each object identify its format. `export-lines.ts` writes an export, and
 * `config/` reads configuration files.
 */

import { looksLikePlace } from "../protocol/lease.ts";
import { type Expiry, unlessLock } from "../protocol/model/expiry.ts";
import { unlessBinary } from "./binary-files.ts";
import type { ExportMarker } from "./export-lines.ts";
import { JsonSplitter, type SplitOptions, type SplitValue } from "./json-splitter.ts";
import { LineError } from "./line-error.ts";
import { lockMarkOf } from "./lock-names.ts";

export interface InputPair {
  readonly key: Buffer;
  readonly value: Buffer;
  /** The line in the input, or 0 for a file of a directory. */
  readonly line: number;
  readonly expiry: Expiry;
  readonly marker?: ExportMarker | undefined;
  /** Whether the pair has the format that `export` writes. */
  readonly hasExportFormat?: boolean;
  /** Why the pair cannot be imported. */
  readonly unfit?: "excluded" | "notAFile" | "valueTooLarge";
  /** Something that the user should know about a pair that is imported. */
  readonly warning?: "consulFlags" | "unmarkedLock" | "hiddenFile" | "numberWithNewline" | undefined;
}

type Fields = Readonly<Record<string, unknown>>;

/** The JSON fields that hold a list of key-value pairs. */
const PAIR_LISTS = ["kvs", "prev_kvs", "pairs"];
const SPLITTING: SplitOptions = {
  // The limit of 16 Mi characters fits the largest value, even if each byte is escaped as `\u00XX`.
  limit: { length: 16 << 20, message: "a } is missing, or the value is too large" },
  objects: { fields: PAIR_LISTS },
};
/** The JSON fields that import accepts in a key-value pair, as written by export and `range --output json`. */
const PAIR_FIELDS = new Set([
  "key",
  "value",
  "keyHex",
  "valueHex",
  "ttlMs",
  "lease",
  "isLock",
  "isExpiryUnknown",
  "export",
  "createRevision",
  "modRevision",
  "keyVersion",
]);
/** The JSON fields that import accepts in the object that encloses a list of key-value pairs. */
const LIST_FIELDS = new Set(["header", "kvs", "prev_kvs", "deleted", "count", "more", "revision", "pairs"]);
/** Matches the fields of etcd's response header, as etcdctl and gRPC tools spell them. */
const ETCD_HEADER_FIELD = /^(?:cluster_?id|member_?id|revision|raft_?term)$/i;
/** Matches the name of a key or value field. It cannot match inside a string, where quotes are escaped. */
const DATA_FIELD = /[{,]\s*"(?:key|value)(?:Hex)?"\s*:/g;
const BASE64 = /^[A-Za-z0-9+/]*={0,2}$/;

/**
 * Yields the pairs of each chunk. It yields nothing at all if the input is blank.
 * @param allowsEmptyValues  whether to accept etcd output without any value, which looks like that of `--keys-only`
 * @throws LineError
 */
export async function* pairsOfFile(
  chunks: AsyncIterable<Uint8Array>,
  allowsEmptyValues: boolean = false,
): AsyncGenerator<InputPair[], void> {
  const splitter = new JsonSplitter(SPLITTING);
  const etcd = { pairs: 0, values: 0, lastLine: 0 };
  const requireValues = (line: number): void => {
    if (etcd.pairs > 0 && etcd.values === 0 && !allowsEmptyValues)
      throw new LineError(
        line,
        "no key has a value; create the file without etcdctl's --keys-only",
        "acceptEmptyValues",
      );
  };
  const pairsIn = (text: string): InputPair[] => {
    const pairs: InputPair[] = [];
    for (const object of splitter.push(text)) {
      const fields = object.value as Fields;
      if ("key" in fields || !("header" in fields || "pairs" in fields)) {
        if ("mod_revision" in fields) {
          etcd.pairs += 1;
          etcd.values += Number("value" in fields);
          etcd.lastLine = object.line;
        }
        pairs.push(pairOf(object));
        continue;
      }
      requireWholeList(fields, object.line);
      requireValues(object.line);
    }
    return pairs;
  };
  for await (const text of splitter.decode(unlessBinary(chunks))) {
    const pairs = pairsIn(text);
    if (/\S/.test(text)) yield pairs;
  }
  splitter.end();
  requireValues(etcd.lastLine);
}

/** Whether an object with these fields is meant as a pair or a list of pairs, even if `pairsOfFile` would reject it. */
export function isObjectOfDump(names: ReadonlySet<string>): boolean {
  const hasKey = names.has("key") || names.has("keyHex");
  if (hasKey && ["value", "valueHex", "mod_revision", "flags"].some((name) => names.has(name))) return true;
  return ["header", ...PAIR_LISTS].some((name) => names.has(name)) && names.isSubsetOf(LIST_FIELDS);
}

function requireWholeList(fields: Fields, line: number): void {
  if (fields["more"] === true)
    throw new LineError(line, "the list has only some of the keys; create it without --limit");
  const unknown = Object.keys(fields).find((name) => !LIST_FIELDS.has(name));
  if (unknown !== undefined) throw unexpectedField(unknown, line);
  if ((fields["count"] ?? fields["deleted"]) && !(fields["kvs"] ?? fields["prev_kvs"]))
    throw new LineError(line, "this output counts keys but does not contain them", "checkPairFormat");
  // etcdctl prints only a header if no key matches. Any other object with that field is a document of its own.
  const hasList = PAIR_LISTS.some((name) => Array.isArray(fields[name]));
  if ("header" in fields && !hasList && !isEtcdHeader(fields["header"]))
    throw unexpectedField("header", line);
}

function isEtcdHeader(header: unknown): boolean {
  const names = Object.keys(header ?? {});
  return names.length > 0 && names.every((name) => ETCD_HEADER_FIELD.test(name));
}

function unexpectedField(name: string, line: number): LineError {
  return new LineError(line, `unexpected field ${JSON.stringify(name.slice(0, 40))}`, "checkPairFormat");
}

function pairOf({ value: object, text, line, isListed }: SplitValue): InputPair {
  const fields = object as Fields;
  const isFromEtcd = "mod_revision" in fields;
  const isForeign = isFromEtcd || "flags" in fields;
  if (!isForeign && "LockIndex" in fields)
    throw new LineError(line, "this is the output of Consul's HTTP API", "checkPairFormat");
  for (const name in fields) if (!isForeign && !PAIR_FIELDS.has(name)) throw unexpectedField(name, line);
  if (isListed && !isForeign)
    throw new LineError(
      line,
      'values in an array could be text or base64; write one pair per line without [ ], or add "flags":0 for base64',
    );
  const key = decode("key", fields["key"], fields["keyHex"], isFromEtcd, line);
  if (key.length === 0) throw new LineError(line, "a key must not be empty");
  const value = decode(
    "value",
    isForeign ? (fields["value"] ?? "") : fields["value"],
    fields["valueHex"],
    isForeign,
    line,
  );
  // Look for duplicate fields in the raw text, because JSON.parse silently keeps only the last of them.
  if ((text.match(DATA_FIELD)?.length ?? 0) > 2)
    throw new LineError(line, "the key or the value is given twice; write each pair in its own { }");
  const expiry = expiryIn(fields, key);
  const marker = fields["export"] === undefined ? undefined : markerOf(fields["export"], line);
  const hasExportFormat = !isForeign && !("modRevision" in fields);
  return { key, value, line, expiry, marker, hasExportFormat, warning: warningFor(fields, key, expiry) };
}

function expiryIn(fields: Fields, key: Buffer): Expiry {
  const hasLockMark = Boolean(fields["lease"]) && fields["lease"] === lockMarkOf(key);
  if (fields["isLock"] === true || hasLockMark) return "lock";
  if (fields["ttlMs"] ?? fields["lease"]) return "expiring";
  if (fields["isExpiryUnknown"] === true) return unlessLock(key, "unknown");
  return "modRevision" in fields ? unlessLock(key, "unrecorded") : "permanent";
}

function warningFor(fields: Fields, key: Buffer, expiry: Expiry): InputPair["warning"] {
  if (fields["flags"]) return "consulFlags";
  const mayBeLock = expiry === "expiring" && fields["isLock"] === undefined && looksLikePlace(key);
  return mayBeLock ? "unmarkedLock" : undefined;
}

/**
 * Parses the `export` field of an export's first or last line.
 * @throws LineError if the field is invalid
 */
export function markerOf(marker: unknown, line: number): ExportMarker {
  const { prefix, prefixHex, exclude = [], first, last, keys, skipped } = (marker ?? {}) as Fields;
  if (!Array.isArray(exclude) || exclude.some((pattern) => typeof pattern !== "string"))
    throw new LineError(line, '"exclude" must be an array of strings');
  return {
    prefix: decode("prefix", prefix, prefixHex, false, line),
    exclude,
    first: first === true,
    last: last === true,
    keys: typeof keys === "number" ? keys : undefined,
    ...(Array.isArray(skipped) && { skipped: skipped.map(String) }),
  };
}

/** Decodes a field that is given either as `name` or as `nameHex`. */
function decode(name: string, text: unknown, hex: unknown, isBase64: boolean, line: number): Buffer {
  if ((text === undefined) === (hex === undefined))
    throw new LineError(line, `expected either "${name}" or "${name}Hex"`, "checkPairFormat");
  const given = text ?? hex;
  if (typeof given !== "string") throw new LineError(line, `write the ${name} in quotes`, "checkPairFormat");
  const textEncoding = isBase64 ? "base64" : "utf8";
  const encoding = hex === undefined ? textEncoding : "hex";
  if (isEncoded(given, encoding)) return Buffer.from(given, encoding);
  throw new LineError(line, `the ${name} is not ${encoding === "utf8" ? "Unicode" : encoding}`);
}

function isEncoded(text: string, encoding: "hex" | "base64" | "utf8"): boolean {
  if (encoding === "hex") return text.length % 2 === 0 && !/[^0-9a-fA-F]/.test(text);
  return encoding === "base64" ? text.length % 4 === 0 && BASE64.test(text) : !/\p{Surrogate}/u.test(text);
}
