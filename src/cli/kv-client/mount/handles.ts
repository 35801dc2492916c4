import { fileError } from "../../../nfs/index.ts";

export const Kind = { LEVEL: 0, VALUE: 1, PAST: 2 } as const;
export type Kind = (typeof Kind)[keyof typeof Kind];

/**
 * The file or directory that an NFS handle identifies. Each version of a key is a separate file, so that a reader never
 * gets parts of two values.
 */
export interface HandleTarget {
  readonly kind: Kind;
  /** The revision if the target is below `.at/REVISION`, and otherwise 0. */
  readonly at: number;
  /** The key without the mount's prefix, as a Latin-1 string. A directory's path ends with `/`, or is empty. */
  readonly path: string;
  /** For a file, the revision at which its value was written. */
  readonly modRevision: number;
  readonly size: number;
}

export const ROOT: HandleTarget = { kind: Kind.LEVEL, at: 0, path: "", modRevision: 0, size: 0 };

/**
 * The size of a handle's header. Its fields have these sizes in bytes: kind 1, tag 4, at 8, modRevision 8, size 3, path
 * length 2. The path follows or, if it is too long, its beginning and its hash.
 */
const HEAD_BYTES = 26;
const HANDLE_BYTES = 64;
const BEGINNING_BYTES = 22;

/**
 * Encodes an NFS file handle.
 * @param tag  identifies the mount's cluster, prefix and revision. The root's handle omits it, so that an existing
 *   mount can be served again with different ones.
 * @param hashOf  hashes a path that is too long for the handle to 32 hex digits
 */
export function handleOf(
  { kind, at, path, modRevision, size }: HandleTarget,
  tag: number,
  hashOf: (path: string) => string,
): Buffer {
  const handle = Buffer.allocUnsafe(Math.min(HANDLE_BYTES, HEAD_BYTES + path.length));
  handle.writeUInt8(kind, 0);
  handle.writeUInt32BE(isRoot({ kind, at, path }) ? 0 : tag, 1);
  handle.writeDoubleBE(at, 5);
  handle.writeDoubleBE(modRevision, 13);
  handle.writeUIntBE(size, 21, 3);
  handle.writeUInt16BE(path.length, 24);
  handle.write(path, HEAD_BYTES, "latin1");
  if (HEAD_BYTES + path.length > HANDLE_BYTES)
    handle.write(hashOf(path), HEAD_BYTES + BEGINNING_BYTES, "hex");
  return handle;
}

/** Decodes an NFS file handle. If `hash` is set, `path` is truncated, and the full path has `length` bytes. */
export function targetOf(
  bytes: Uint8Array,
  tag: number,
): HandleTarget & { readonly length: number; readonly hash: string | undefined } {
  const handle = Buffer.from(bytes);
  if (handle.length < HEAD_BYTES) throw fileError("EBADHANDLE");
  const length = handle.readUInt16BE(24);
  const end = HEAD_BYTES + (HEAD_BYTES + length > HANDLE_BYTES ? BEGINNING_BYTES : length);
  const target = {
    kind: handle.readUInt8(0) as Kind,
    at: handle.readDoubleBE(5),
    modRevision: handle.readDoubleBE(13),
    size: handle.readUIntBE(21, 3),
    path: handle.toString("latin1", HEAD_BYTES, end),
    length,
    hash: end < handle.length ? handle.toString("hex", end) : undefined,
  };
  const isWhole = handle.length === Math.min(HANDLE_BYTES, HEAD_BYTES + length) && target.kind <= Kind.PAST;
  if (
    !isWhole ||
    ![target.at, target.modRevision].every((revision) => Number.isSafeInteger(revision) && revision >= 0)
  )
    throw fileError("EBADHANDLE");
  if (!isRoot(target) && handle.readUInt32BE(1) !== tag) throw fileError("ESTALE");
  return target;
}

export function isRoot({ kind, at, path }: Pick<HandleTarget, "kind" | "at" | "path">): boolean {
  return kind === Kind.LEVEL && at === 0 && path === "";
}
