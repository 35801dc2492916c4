/** Replaces the prefix `from` of a key with `to`. Either can be empty. */
export interface PrefixChange {
  readonly from: Buffer;
  readonly to: Buffer;
}

/** Matches a prefix that does not end with a separator, and so also selects its siblings: `cfg` selects `cfg-dev/a`. */
export const ENDS_IN_NAME: RegExp = /[\p{L}\p{N}]$/u;

export function startsWith(key: Uint8Array, prefix: Uint8Array): boolean {
  for (let at = 0; at < prefix.length; at++) if (key[at] !== prefix[at]) return false;
  return true;
}

/** Replaces the key's prefix `from` with `to`. The key must start with `from`. */
export function withPrefixChanged(key: Buffer, { from, to }: PrefixChange): Buffer {
  const rest = from.length === 0 ? key : key.subarray(from.length);
  return to.length === 0 ? rest : Buffer.concat([to, rest]);
}
