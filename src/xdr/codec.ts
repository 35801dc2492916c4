import { XdrReader, type XdrReaderOptions } from "./reader.ts";
import { XdrWriter } from "./writer.ts";

/** Encodes and decodes the values of one XDR type. */
export interface Codec<T> {
  /**
   * Appends `value` to the writer.
   * @throws XdrError if `value` does not match the type; the writer may then contain part of it
   */
  encode(writer: XdrWriter, value: T): void;
  /**
   * Reads the next value.
   * @throws XdrError if the bytes are not a valid encoding of the type
   */
  decode(reader: XdrReader): T;
}

/** The writer that `encodeXdr` reuses; undefined while it is in use, or after a failure discarded it. */
let idleWriter: XdrWriter | undefined;
const KEPT_BYTES = 128 * 1024;

/** Encodes `value` into a new buffer, which the caller may keep, modify or transfer. */
export function encodeXdr<T>(codec: Codec<T>, value: T): Uint8Array<ArrayBuffer> {
  const writer = idleWriter ?? new XdrWriter();
  idleWriter = undefined;
  codec.encode(writer, value);
  const bytes = writer.viewFrom(0).slice();
  writer.truncate(0);
  if (writer.capacityBytes <= KEPT_BYTES) idleWriter = writer;
  return bytes;
}

/** The reader of `decodeXdr`; undefined while in use, or after a failure discarded it. */
let idleReader: XdrReader | undefined;
const NOTHING = new Uint8Array(0);

/**
 * Decodes one value. The result shares no memory with `bytes`, unless the option `views` is set.
 * @throws XdrError if `bytes` is not a valid encoding of the type
 */
export function decodeXdr<T>(codec: Codec<T>, bytes: Uint8Array, options?: XdrReaderOptions): T {
  if (options !== undefined) return decodeAll(codec, new XdrReader(bytes, options));
  const reader = idleReader ?? new XdrReader(NOTHING);
  idleReader = undefined;
  reader.reset(bytes);
  const value = decodeAll(codec, reader);
  reader.release();
  idleReader = reader;
  return value;
}

/** @throws XdrError also when bytes are left over */
function decodeAll<T>(codec: Codec<T>, reader: XdrReader): T {
  const value = codec.decode(reader);
  reader.finish();
  return value;
}

/** The unbounded length of RFC 4506 §4.10, `<>`: 2^32 − 1. */
export const UNBOUNDED = 0xffff_ffff;

export const voidCodec: Codec<void> = {
  encode() {},
  decode() {},
};

export const int32Codec: Codec<number> = {
  encode: (writer, value) => writer.int32(value),
  decode: (reader) => reader.int32(),
};

export const uint32Codec: Codec<number> = {
  encode: (writer, value) => writer.uint32(value),
  decode: (reader) => reader.uint32(),
};

export const boolCodec: Codec<boolean> = {
  encode: (writer, value) => writer.bool(value),
  decode: (reader) => reader.bool(),
};

export const hyperCodec: Codec<bigint> = {
  encode: (writer, value) => writer.hyper(value),
  decode: (reader) => reader.hyper(),
};

export const uhyperCodec: Codec<bigint> = {
  encode: (writer, value) => writer.uhyper(value),
  decode: (reader) => reader.uhyper(),
};

export const hyperNumberCodec: Codec<number> = {
  encode: (writer, value) => writer.hyperNumber(value),
  decode: (reader) => reader.hyperNumber(),
};

export const uhyperNumberCodec: Codec<number> = {
  encode: (writer, value) => writer.uhyperNumber(value),
  decode: (reader) => reader.uhyperNumber(),
};

export const floatCodec: Codec<number> = {
  encode: (writer, value) => writer.float(value),
  decode: (reader) => reader.float(),
};

export const doubleCodec: Codec<number> = {
  encode: (writer, value) => writer.double(value),
  decode: (reader) => reader.double(),
};

export const quadrupleCodec: Codec<Uint8Array<ArrayBuffer>> = {
  encode: (writer, value) => writer.quadruple(value),
  decode: (reader) => reader.quadruple(),
};

/** Returns a codec for `string<limit>`. The limit counts bytes. */
export function stringCodec(limit: number = UNBOUNDED): Codec<string> {
  return {
    encode: (writer, value) => writer.string(value, limit),
    decode: (reader) => reader.string(limit),
  };
}

/** Returns a codec for `opaque<limit>`. */
export function varOpaqueCodec(limit: number = UNBOUNDED): Codec<Uint8Array<ArrayBuffer>> {
  return {
    encode: (writer, value) => writer.varOpaque(value, limit),
    decode: (reader) => reader.varOpaque(limit),
  };
}
