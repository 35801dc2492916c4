/** Keeps the fields that an update's codec does not know, when the update replaces or moves a value (rule 17.3). */
import { toLatin1 } from "../../protocol/model/latin1.ts";
import { valueBytes } from "../arguments/key-value-bytes.ts";
import { KvDecodeError } from "../errors.ts";
import { type KvCodec, rewriteOf, text } from "../keys/codecs.ts";
import { ownBytes } from "../keys/results.ts";
import { withUnknownFields } from "../keys/unknown-fields.ts";
import { bytesOf } from "./update-commit.ts";

const NAMES_MAX = 10;
const JSON_CONTAINER = /^\s*[{[]/;
const UTF8 = text();

/**
 * Returns `next` with the fields of `stored` that the codec does not know.
 * @throws KvDecodeError if they have no place in it
 */
export function keepingFields<Value>(
  codec: KvCodec<Value>,
  name: string,
  stored: Uint8Array,
  next: Uint8Array,
): Uint8Array {
  const result = merge(codec, stored, next);
  if (!Array.isArray(result)) return result;
  const remedy =
    "keep them in the codec. If it converts them, or they should be removed, " +
    "use json(schema, { dropUnknown: true }), or give your own codec droppedFields: () => []";
  const fields = result.slice(0, NAMES_MAX).join(", ");
  throw new KvDecodeError(
    bytesOf(name),
    new TypeError(`the update would drop the fields ${fields}; ${remedy}`),
  );
}

/**
 * Gives each new key the unknown fields of the deleted value that reads the same.
 * @param created  the values of the puts that replace no value which the update has read. They are changed in place.
 * @throws KvDecodeError if such values differ in those fields
 */
export function keepMovedFields<Value>(
  codec: KvCodec<Value>,
  deleted: readonly Uint8Array[],
  created: Map<string, Uint8Array>,
): void {
  if (deleted.every((value) => hasNoUnknownFields(codec, value))) return;
  const sources = Map.groupBy(deleted, (value) => readingOf(codec, value));
  sources.delete(undefined);
  for (const [name, next] of created) {
    const candidates = sources.get(readingOf(codec, next)) ?? [];
    const [moved, ...others] = candidates.map((stored) => keepingFields(codec, name, stored, next));
    if (others.some((other) => Buffer.compare(other, moved!) !== 0)) {
      const problem = "the update has deleted several such values, whose unknown fields differ";
      throw new KvDecodeError(bytesOf(name), new TypeError(`${problem}; move each in an update of its own`));
    }
    if (moved !== undefined) created.set(name, moved);
  }
}

function merge<Value>(codec: KvCodec<Value>, stored: Uint8Array, next: Uint8Array): Uint8Array | string[] {
  let json: { stored: string; kept: string; next: string };
  const rewrite = rewriteOf(codec);
  try {
    if (rewrite === undefined) {
      const fields = codec.droppedFields!(ownBytes(stored));
      return fields.length === 0 ? next : [...fields];
    }
    const storedJson = UTF8.fromBytes(stored as Buffer<ArrayBuffer>);
    if (!JSON_CONTAINER.test(storedJson)) return next;
    json = {
      stored: storedJson,
      kept: rewrite(storedJson),
      next: UTF8.fromBytes(next as Buffer<ArrayBuffer>),
    };
  } catch {
    // The value has no fields, or the callback could not decode it either and replaces it on purpose.
    return next;
  }
  try {
    const result = JSON_CONTAINER.test(json.kept) ? withUnknownFields(json, rewrite) : json.next;
    if (result === json.next) return next;
    return Array.isArray(result) ? result : valueBytes(result);
  } catch (error) {
    // The codec's format only begins like JSON.
    if (error instanceof SyntaxError) return next;
    throw error;
  }
}

/** Whether that is certain without a search. */
function hasNoUnknownFields<Value>(codec: KvCodec<Value>, stored: Uint8Array): boolean {
  if (rewriteOf(codec) === undefined) return merge(codec, stored, stored) === stored;
  return !JSON_CONTAINER.test(toLatin1(stored)) || readingOf(codec, stored) === toLatin1(stored);
}

/** Returns the bytes that the codec writes back for a value, or undefined if it rejects the value. */
function readingOf<Value>(codec: KvCodec<Value>, bytes: Uint8Array): string | undefined {
  try {
    return toLatin1(valueBytes(codec.toBytes(codec.fromBytes(ownBytes(bytes)))));
  } catch {
    return undefined;
  }
}
