/**
 * Reads POSIX ACLs (acl(5)), which Linux stores as extended attributes. Node.js cannot read those, so one Perl or Python
 * process calls lgetxattr(2) for the server.
 */
import { existsSync } from "node:fs";
import { constants } from "node:os";
import { stringToBytes } from "../../xdr/index.ts";
import { fileError } from "../file-system.ts";
import { HelperProcess, type Program } from "./helper-process.ts";

/** The kinds of ACL entries, as in <linux/posix_acl.h>. */
export const AclTag = { OWNER: 1, USER: 2, OWNING_GROUP: 4, GROUP: 8, MASK: 16, OTHER: 32 } as const;

export interface AclEntry {
  readonly tag: number;
  /** A sum of READ, WRITE and EXECUTE. */
  readonly rights: number;
  /** The user or group that a USER or GROUP entry applies to. */
  readonly id: number;
}

/*
 * Both programs read lines with an attribute's name and a path in hex. They print the value in hex, or "-" and an errno.
 */
const PERL = `
$| = 1;
while (<STDIN>) {
  my ($name, $hex) = split;
  my ($path, $value) = (pack("H*", $hex), "\\0" x 65536);
  my $length = syscall($ARGV[0] + 0, $path, $name, $value, 65536);
  print $length < 0 ? -($! + 0) : unpack("H*", substr($value, 0, $length)), "\\n";
}`;
const PYTHON = `
import os, sys
for line in sys.stdin:
    name, path = line.split()
    try:
        print(os.getxattr(bytes.fromhex(path), name, follow_symlinks=False).hex(), flush=True)
    except OSError as error:
        print(-error.errno, flush=True)`;

/** The number of the lgetxattr system call, which Perl needs. */
const LGETXATTR = { x64: "192", arm64: "9" }[process.arch as string];

export const ACL_PROGRAMS: readonly Program[] = [
  ...(LGETXATTR === undefined ? [] : [["/usr/bin/perl", ["-e", PERL, LGETXATTR]] as const]),
  ["/usr/bin/python3", ["-Ic", PYTHON]],
  ["/run/current-system/sw/bin/python3", ["-Ic", PYTHON]],
];

const HEADER_BYTES = 4;
const ENTRY_BYTES = 8;
const NO_ATTRIBUTE = `-${constants.errno.ENODATA}`;
const UNSUPPORTED = `-${constants.errno.EOPNOTSUPP}`;
const DENIED = `-${constants.errno.EACCES}`;

export class AclReader {
  private readonly helper: HelperProcess | undefined;

  constructor(programs: readonly Program[] = ACL_PROGRAMS) {
    const program = programs.find(([path]) => existsSync(path));
    this.helper = program && new HelperProcess(program);
  }

  /**
   * Returns the entries of a file's ACL. The array is empty if the file has no ACL, and undefined if the ACL is unknown.
   * @throws `EACCES` if the server cannot search a directory of the path
   */
  async read(path: string, kind: "access" | "default"): Promise<AclEntry[] | undefined> {
    const hexPath = Buffer.from(stringToBytes(path)).toString("hex");
    const value = await this.helper?.ask(`system.posix_acl_${kind} ${hexPath}`);
    if (value === DENIED) throw fileError("EACCES");
    if (value === NO_ATTRIBUTE) return [];
    // A file system without POSIX ACLs may have those of NFS version 4, which the server cannot evaluate.
    if (value === UNSUPPORTED) {
      const other = await this.helper!.ask(`system.nfs4_acl ${hexPath}`);
      return other === NO_ATTRIBUTE || other === UNSUPPORTED ? [] : undefined;
    }
    return value === undefined || !/^[0-9a-f]+$/.test(value)
      ? undefined
      : entriesOf(Buffer.from(value, "hex"));
  }
}

function entriesOf(value: Buffer): AclEntry[] {
  const entries: AclEntry[] = [];
  for (let at = HEADER_BYTES; at < value.length; at += ENTRY_BYTES)
    entries.push({
      tag: value.readUInt16LE(at),
      rights: value.readUInt16LE(at + 2),
      id: value.readUInt32LE(at + 4),
    });
  return entries;
}
