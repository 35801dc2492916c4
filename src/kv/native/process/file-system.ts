import { execFile } from "node:child_process";
import { statfs } from "node:fs/promises";
import { promisify } from "node:util";
import type { UnusualFileSystem } from "../../events/phrases.ts";
import { KvServerError } from "../../platform/server-error.ts";

/** The names of network and shared file systems, by their `f_type` in statfs(2). */
const NETWORK: ReadonlyMap<number, string> = new Map([
  [0x6969, "NFS"],
  [0x517b, "SMB"],
  [0xff534d42, "SMB (CIFS)"],
  [0xfe534d42, "SMB"],
  [0x00c36400, "CephFS"],
  [0x01021997, "9p"],
  [0x5346414f, "AFS"],
  [0x6b414653, "AFS"],
  [0x73757245, "Coda"],
  [0x0bd00bd0, "Lustre"],
  [0x47504653, "GPFS"],
  [0x19830326, "BeeGFS"],
  [0x01161970, "GFS2"],
  [0x7461636f, "OCFS2"],
  [0x786f4256, "a VirtualBox shared folder"],
  [0xbacbacbc, "a VMware shared folder"],
]);
/** The `f_type` of user-space file systems. Their durability is unknown, as is whether other machines share them. */
const FUSE = 0x65735546;
const BTRFS = 0x9123683e;

/** `ofProgram` means FUSE. `copyOnWrite` means btrfs, where a file needs a flag to be overwritten in place. */
export type FileSystemKind = "plain" | UnusualFileSystem;

export interface FileSystem {
  readonly kind: FileSystemKind;
  /** The file system's name for messages. It is empty for the kind `plain`. */
  readonly name: string;
}

/** What kind of file system `path` lies on. */
export async function fileSystemAt(path: string): Promise<FileSystem> {
  const { type } = await statfs(path);
  return fileSystemOf(type);
}

/** @param type  `f_type` of statfs(2): 32 bits, with a sign on some machines */
export function fileSystemOf(type: number): FileSystem {
  const magic = type >>> 0;
  const network = NETWORK.get(magic);
  if (network !== undefined) return { kind: "network", name: network };
  if (magic === FUSE) return { kind: "ofProgram", name: "FUSE" };
  if (magic === BTRFS) return { kind: "copyOnWrite", name: "btrfs" };
  return { kind: "plain", name: "" };
}

export function networkRefused(dataDir: string, name: string): KvServerError {
  return new KvServerError(
    "USAGE",
    `${dataDir} is on a network file system (${name}), where locks may not exclude other machines and synced data may not be durable; choose a --data-dir on a local disk, or add --accept-network-disk if only one server can ever access it`,
  );
}

/**
 * Disables copy-on-write for new files in these directories (btrfs(5), NODATACOW). Otherwise, on a full disk, even
 * writes to preallocated space fail, and a write to a memory-mapped file kills the process.
 * @returns false if the attribute could not be set
 */
export async function disableCopyOnWrite(directories: readonly string[]): Promise<boolean> {
  try {
    await promisify(execFile)("chattr", ["+C", ...directories]);
    return true;
  } catch {
    return false;
  }
}
