import { isUtf8 } from "node:buffer";
import { encodingOf } from "../../../base/text-encoding.ts";
import { KV_VALUE_MAX } from "../../../kv/gen/kv.ts";
import { LineError, type ObjectAt, ObjectCutter } from "./object-cutter.ts";

/* Files of pairs: our own JSON lines, and what etcdctl and consul print. Each object tells by its fields whose it is. */

export interface InputPair {
  readonly key: Buffer;
  readonly value: Buffer;
  /** 0: it is a file of a directory. */
  readonly line: number;
  /** It had a lease. */
  readonly expires?: boolean;
  /** Of Consul, which has a number beside each value. */
  readonly hasFlags?: boolean;
  /** Why it cannot be put, after "left out". */
  readonly unfit?: string;
}

export const TOO_LARGE: string = `what has more than ${KV_VALUE_MAX} bytes`;

/** What editors and terminals would hide or change. U+FFFD would look like a byte that is not UTF-8. */
const ESCAPED = /[\x7f-\x9f\u2028\u2029\ufeff\ufffd\p{Bidi_Control}]/gu;
/** Those of export, and of range --output json. */
const OWN_FIELDS = [
  "key",
  "value",
  "keyHex",
  "valueHex",
  "ttlMs",
  "lease",
  "createRevision",
  "modRevision",
  "keyVersion",
];
const BASE64 = /^[A-Za-z0-9+/]*={0,2}$/;

export function lineOf(key: Buffer, value: Buffer, ttlMs: number | undefined, isHex: boolean): string {
  return `{${fieldOf("key", key, isHex)},${fieldOf("value", value, isHex)}${ttlMs === undefined ? "" : `,"ttlMs":${ttlMs}`}}\n`;
}

function fieldOf(name: string, bytes: Buffer, isHex: boolean): string {
  if (isHex || !isUtf8(bytes)) return `"${name}Hex":"${bytes.toString("hex")}"`;
  const escaped = (character: string): string =>
    `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return `"${name}":${JSON.stringify(bytes.toString()).replace(ESCAPED, escaped)}`;
}

/**
 * @param chunks  UTF-8 or UTF-16; the first has two bytes at least, unless it is all
 * @param mayBeEmpty  all values of etcd are empty, which looks like a list of keys alone
 * @throws LineError
 */
export async function* pairsOfFile(
  chunks: AsyncIterable<Uint8Array>,
  mayBeEmpty: boolean = false,
): AsyncGenerator<InputPair[], void> {
  const cutter = new ObjectCutter();
  let decoder: InstanceType<typeof TextDecoder> | undefined;
  const ofEtcd = { pairs: 0, values: 0 };
  const pairsOf = ({ fields, line, isListed }: ObjectAt): InputPair[] => {
    if (("header" in fields || "pairs" in fields) && !("key" in fields)) {
      if (fields["more"] === true)
        throw new LineError(line, "this is only a part of the keys: write it again without --limit");
      if (ofEtcd.pairs > 0 && ofEtcd.values === 0 && !mayBeEmpty)
        throw new LineError(
          line,
          "no key has a value: write it again without --keys-only, or add --empty-values if that is meant",
        );
      return [];
    }
    ofEtcd.pairs += Number("mod_revision" in fields);
    ofEtcd.values += Number("value" in fields);
    return [pairOf(fields, line, isListed)];
  };
  for await (const chunk of chunks) {
    decoder ??= new TextDecoder(encodingOf(chunk));
    yield cutter.push(decoder.decode(chunk, { stream: true })).flatMap(pairsOf);
  }
  cutter.push(decoder?.decode() ?? "");
  cutter.end();
}

function pairOf(fields: ObjectAt["fields"], line: number, isListed: boolean): InputPair {
  const isOfEtcd = "mod_revision" in fields;
  const isForeign = isOfEtcd || "flags" in fields;
  if (isListed && !isForeign)
    throw new LineError(
      line,
      'values may be text or base64 here: write a pair a line without [ ], or add "flags":0 for base64',
    );
  for (const name in fields)
    if (!isForeign && !OWN_FIELDS.includes(name))
      throw new LineError(line, `a pair has no field ${JSON.stringify(name.slice(0, 40))}`);
  const bytesOf = (name: string): Buffer => {
    const [text, hex] = [fields[name], fields[`${name}Hex`]];
    if (isForeign && name === "value" && (text ?? "") === "") return Buffer.alloc(0);
    if ((text === undefined) === (hex === undefined))
      throw new LineError(line, `a pair has either "${name}" or "${name}Hex"`);
    const given = text ?? hex;
    if (typeof given !== "string") throw new LineError(line, `write the ${name} in quotes`);
    const encoding =
      hex !== undefined ? "hex" : isOfEtcd || (isForeign && name === "value") ? "base64" : "utf8";
    if (isEncoded(given, encoding)) return Buffer.from(given, encoding);
    throw new LineError(line, `the ${name} is not ${encoding === "utf8" ? "Unicode" : encoding}`);
  };
  const key = bytesOf("key");
  if (key.length === 0) throw new LineError(line, "a key has at least one byte");
  const expires = Boolean(fields["ttlMs"] ?? fields["lease"]);
  return { key, value: bytesOf("value"), line, expires, hasFlags: Boolean(fields["flags"]) };
}

function isEncoded(text: string, encoding: "hex" | "base64" | "utf8"): boolean {
  if (encoding === "hex") return text.length % 2 === 0 && !/[^0-9a-fA-F]/.test(text);
  return encoding === "base64" ? text.length % 4 === 0 && BASE64.test(text) : !/\p{Surrogate}/u.test(text);
}
