/**
 * XDR (RFC 4506): a strict reader, a validating writer, and codecs for the primitive types. `rpcgen-ts` generates
 * codecs for the types of a `.x` file. Start reading at `Codec` in codec.ts.
 */
export * from "./codec.ts";
export * from "./errors.ts";
export { intWithin, narrowInt } from "./int-within.ts";
export * from "./quadruple.ts";
export { XdrReader, type XdrReaderOptions } from "./reader.ts";
export { stringFromBytes, stringToBytes } from "./string-bytes.ts";
export { XdrWriter } from "./writer.ts";
