import { execFile } from "node:child_process";
import { statfs } from "node:fs/promises";
import { promisify } from "node:util";
import { KvServerError } from "../../platform/server-error.ts";

/** What statfs(2) says of file systems that other machines can see as well. */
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
/** A program provides the file system. Nobody can tell what it does with the data, or who else sees them. */
const FUSE = 0x65735546;
const BTRFS = 0x9123683e;

/**
 * `ofProgram`: see FUSE. `copyOnWrite`: btrfs, on which files need a flag to keep their place on the disk.
 */
export type FileSystemKind = "plain" | "network" | "ofProgram" | "copyOnWrite";

export interface FileSystem {
  readonly kind: FileSystemKind;
  /** For people; empty where it is `plain`. */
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
 * Where each write takes new blocks, a full disk fails writes for which there was room, and ends a process
 * that only touches a mapped file. Files that are made in these directories from now on keep their blocks
 * (btrfs(5), NODATACOW).
 * @returns false where that is not possible
 */
export async function keepBlocks(directories: readonly string[]): Promise<boolean> {
  try {
    await promisify(execFile)("chattr", ["+C", ...directories]);
    return true;
  } catch {
    return false;
  }
}
