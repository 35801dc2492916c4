/**
 * Asks the Linux kernel what another user may do with a file. This requires root. One child process takes the caller's
 * identity for each check, because a change of user stops all threads of a process. Its program is text, so that
 * it survives bundling.
 */
import { constants } from "node:fs";
import { stringToBytes } from "../../xdr/index.ts";
import { EXECUTE, READ, WRITE } from "../checks.ts";
import type { User } from "../users.ts";
import { HelperProcess } from "./helper-process.ts";
import { O_PATH } from "./identities.ts";
import type { PathFile } from "./inode.ts";

const { O_RDONLY, O_WRONLY, O_RDWR, O_NOATIME, O_NOFOLLOW, O_NONBLOCK, O_DIRECTORY } = constants;
const O_TMPFILE = 0o20_000_000 | O_DIRECTORY;

/** A call to open(2) that fails with EACCES unless the user has certain permissions. */
interface Probe {
  readonly flags: number;
  readonly suffix?: string;
}

/**
 * Flags that make open(2) check a non-owner's permissions without opening the file. Linux first checks the permissions,
 * and then fails with EPERM, because only the owner may use O_NOATIME.
 */
const CHECK_ONLY = O_NOATIME | O_NONBLOCK;
const FILE_PROBES: Readonly<Record<number, Probe>> = {
  [READ]: { flags: O_RDONLY | CHECK_ONLY },
  [WRITE]: { flags: O_WRONLY | CHECK_ONLY },
  [READ | WRITE]: { flags: O_RDWR | CHECK_ONLY },
};
const DIRECTORY_PROBES: Readonly<Record<number, Probe>> = {
  [READ]: { flags: O_RDONLY | CHECK_ONLY },
  [EXECUTE]: { flags: O_PATH, suffix: "/." },
  [WRITE | EXECUTE]: { flags: O_WRONLY | O_TMPFILE },
};
/**
 * The results of a trial open(2) that count as "access allowed". Either the permissions were sufficient, or the real
 * operation will fail with the same error. EROFS is missing, because that result must not outlast a remount.
 */
const NOT_DENIED = new Set(["OK", "EPERM", "ENOTSUP", "ENOSPC", "EDQUOT"]);

const OPEN_PROGRAM = `
const fs = require("node:fs");
function tryOpen(path, flags) {
  try {
    fs.closeSync(fs.openSync(path, flags, 0));
    return "OK";
  } catch (error) {
    return error.errno === -require("node:os").constants.errno.EDQUOT ? "EDQUOT" : error.code;
  }
}
require("node:readline").createInterface({ input: process.stdin }).on("line", (line) => {
  const { path, uid, gid, gids, flags, suffix = "" } = JSON.parse(line);
  let fd;
  try {
    fd = fs.openSync(Buffer.from(path, "hex"), ${O_PATH | O_NOFOLLOW});
    process.setgroups(gids);
    process.setegid(gid);
    process.seteuid(uid);
    console.log(tryOpen("/proc/self/fd/" + fd + suffix, flags));
  } catch {
    console.log("UNKNOWN");
  } finally {
    process.seteuid(0);
    if (fd !== undefined) fs.closeSync(fd);
  }
});`;

/** Each change of user interrupts every thread, so the process has as few as possible. */
const prober = new HelperProcess([process.execPath, ["--v8-pool-size=1", "-e", OPEN_PROGRAM]]);

/**
 * Checks a non-owner's permissions with a trial open(2). Returns undefined if that cannot decide, as for the permission
 * to execute a file.
 */
export async function kernelPermits(
  file: PathFile,
  { uid, gid, gids }: User,
  rights: number,
): Promise<boolean | undefined> {
  const probe = (file.type === "directory" ? DIRECTORY_PROBES : FILE_PROBES)[rights];
  if (probe === undefined) return undefined;
  const path = Buffer.from(stringToBytes(file.path)).toString("hex");
  const result = await prober.ask(JSON.stringify({ path, uid, gid, gids, ...probe }));
  if (result === "EACCES") return false;
  return NOT_DENIED.has(result ?? "") ? true : undefined;
}
