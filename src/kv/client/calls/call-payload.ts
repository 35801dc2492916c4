/** Returns the total size of the keys, values and other buffers in a call's arguments. */
export function payloadBytes(args: unknown): number {
  // Measure a single-key call directly, without walking through its arguments, because such calls are the most common.
  const { key, value, values } = (args ?? {}) as { key?: Uint8Array; value?: Uint8Array; values?: unknown };
  return key === undefined || values !== undefined ? nestedBytes(args) : key.length + (value?.length ?? 0);
}

function nestedBytes(args: unknown): number {
  if (typeof args !== "object" || args === null) return 0;
  if (ArrayBuffer.isView(args)) return args.byteLength;
  let bytes = 0;
  if (Array.isArray(args)) for (const item of args) bytes += nestedBytes(item);
  else for (const name in args) bytes += nestedBytes((args as Record<string, unknown>)[name]);
  return bytes;
}
