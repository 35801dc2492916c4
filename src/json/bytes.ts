import type { BytesType } from "../rpcgen/resolve/model.ts";
import { stringFromBytes, stringToBytes, UNBOUNDED } from "../xdr/index.ts";
import { expected } from "./misfit.ts";
import { onlyValue, type Part } from "./part.ts";

const NOT_HEX = /[^0-9a-fA-F]/;
/** Matches a lone surrogate, which `stringFromBytes` uses for a byte that is not valid UTF-8. */
const NOT_TEXT = /\p{Surrogate}/u;
const NOT_READABLE = /\p{Surrogate}|[^\P{Control}\t\n\r]/u;

export function toHex(bytes: Uint8Array): string {
  return Buffer.prototype.hexSlice.call(bytes, 0, bytes.length);
}

export function fromHex(text: unknown): Uint8Array | undefined {
  return typeof text === "string" && text.length % 2 === 0 && !NOT_HEX.test(text)
    ? Buffer.from(text, "hex")
    : undefined;
}

/**
 * Returns the JSON codec for opaque data.
 * @param showsText  whether readable text is decoded as `{"text": …}` instead of hex
 */
export function opaquePart({ kind, bound }: BytesType, showsText: boolean): Part {
  const length = bound?.value ?? UNBOUNDED;
  const isFixed = kind === "fixed opaque";
  return {
    decode(reader) {
      const bytes = isFixed ? reader.fixedOpaque(length) : reader.varOpaque(length);
      const text = showsText && bytes.length > 0 ? stringFromBytes(bytes) : undefined;
      return text === undefined || NOT_READABLE.test(text) ? toHex(bytes) : { text };
    },
    encode(writer, value) {
      const text = onlyValue(value, "text");
      const bytes = typeof text === "string" ? stringToBytes(text) : fromHex(value);
      if (bytes === undefined) throw expected('pairs of hex digits, or {"text": "…"}', value);
      if (isFixed) writer.fixedOpaque(bytes, length);
      else writer.varOpaque(bytes, length);
    },
  };
}

export function stringPart({ bound }: BytesType): Part {
  const limit = bound?.value ?? UNBOUNDED;
  return {
    decode(reader) {
      const text = reader.string(limit);
      return NOT_TEXT.test(text) ? { hex: toHex(stringToBytes(text)) } : text;
    },
    encode(writer, value) {
      if (typeof value === "string") return writer.string(value, limit);
      const bytes = fromHex(onlyValue(value, "hex"));
      if (bytes === undefined) throw expected('a string, or {"hex": "…"}', value);
      writer.varOpaque(bytes, limit);
    },
  };
}
