import { isUtf8 } from "node:buffer";

/** Bytes as a field of a JSON object: `{ key: "a" }` for text, `{ keyHex: "ff" }` for other bytes or with `isHex`. */
export function jsonData(name: string, bytes: Buffer, isHex: boolean = false): Record<string, string> {
  return isHex || !isUtf8(bytes) ? { [`${name}Hex`]: bytes.toString("hex") } : { [name]: bytes.toString() };
}
