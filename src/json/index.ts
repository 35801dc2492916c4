/**
 * Converts between XDR and JSON, for any `.x` file and without generated code. Start reading at `Schema` in schema.ts.
 *
 * ```ts
 * const schema = new Schema(readFileSync("mount.x", "utf8"));
 * const json = decodeXdr(schema.type("exports"), bytes);
 * const exports = await rpc.call(schema.procedure("MOUNTPROC_EXPORT"), null);
 * ```
 */

import "../base/require-node.ts";

export { JsonPathError } from "./misfit.ts";
export type { Json } from "./part.ts";
export { JsonCodec, type JsonProcedure, Schema, SchemaError, type SchemaOptions } from "./schema.ts";
