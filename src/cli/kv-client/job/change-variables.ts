import { isUtf8 } from "node:buffer";
import type { KvChange } from "../../../kv/client/watches/watch.ts";

/** Linux lets a variable have 128 KiB with its name, and base64 makes four bytes of three. */
const VARIABLE_MAX_BYTES = 1 << 16;

/** What a command is told of a change. */
export function variablesOf({ kind, key, value, modRevision }: KvChange): Record<string, string | undefined> {
  return {
    SUNDIAL_KIND: kind,
    SUNDIAL_REVISION: String(modRevision),
    SUNDIAL_KEY: textOf(key),
    SUNDIAL_KEY_BASE64: key.toString("base64"),
    SUNDIAL_VALUE: kind === "delete" ? undefined : textOf(value),
    SUNDIAL_VALUE_BASE64:
      kind === "delete" || value.length > VARIABLE_MAX_BYTES ? undefined : value.toString("base64"),
  };
}

/** undefined: a variable cannot hold these bytes as they are. */
function textOf(bytes: Buffer): string | undefined {
  return bytes.length <= VARIABLE_MAX_BYTES && isUtf8(bytes) && !bytes.includes(0)
    ? bytes.toString()
    : undefined;
}
