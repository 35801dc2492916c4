/** Parses JSON so that `JSON.stringify` writes each number back with the same digits. */

/** An object or an array. */
export type Container = Record<string, unknown>;

/** A number that is long, has an exponent, or ends like `1.0`. Any other is written back as it was. */
const FRAGILE_NUMBER = /\d(?:[\d.]{15}|[eE])|\.\d*0\b/;

export function parseExactly(json: string): unknown {
  if (!FRAGILE_NUMBER.test(json)) return JSON.parse(json);
  return JSON.parse(json, (_, value, { source }) =>
    typeof value === "number" && String(value) !== source ? JSON.rawJSON(source!) : value,
  );
}

export function isContainer(value: unknown): value is Container {
  return typeof value === "object" && value !== null && !JSON.isRawJSON(value);
}

/** Compares parsed JSON. It loads `node:util` on first use, which keeps that out of the start of `kv_client`. */
export function isSameValue(a: unknown, b: unknown): boolean {
  return process.getBuiltinModule("node:util").isDeepStrictEqual(a, b);
}
