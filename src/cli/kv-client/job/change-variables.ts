import { isUtf8 } from "node:buffer";
import type { KvChange } from "../../../kv/client/watches/watch.ts";

/** The largest value passed in an environment variable. Linux allows 128 KiB with the name; base64 adds a third. */
const VARIABLE_MAX_BYTES = 1 << 16;

/** Returns the environment variables that describe a change to the command that `watch` runs. */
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

/** Returns the bytes as text, or undefined if an environment variable cannot hold them unchanged. */
function textOf(bytes: Buffer): string | undefined {
  return bytes.length <= VARIABLE_MAX_BYTES && isUtf8(bytes) && !bytes.includes(0)
    ? bytes.toString()
    : undefined;
}
