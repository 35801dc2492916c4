/**
 * Asks the Linux kernel what another user may do with a file. This requires root. It uses child processes, because
 * Node.js changes the user of all threads at once. Their programs are text, so that they survive bundling.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { constants } from "node:fs";
import { stringToBytes } from "../../xdr/index.ts";
import { EXECUTE, READ, WRITE } from "../checks.ts";
import type { User } from "../users.ts";
import { O_PATH } from "./identities.ts";
import type { PathFile } from "./inodes.ts";
import { runOnFile } from "./local-programs.ts";

const { O_RDONLY, O_WRONLY, O_NOATIME, O_NOFOLLOW, O_NONBLOCK, O_DIRECTORY } = constants;
const O_TMPFILE = 0o20_000_000 | O_DIRECTORY;
const IDLE_MS = 30_000;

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
};
const DIRECTORY_PROBES: Readonly<Record<number, Probe>> = {
  [READ]: { flags: O_RDONLY | CHECK_ONLY },
  [EXECUTE]: { flags: O_PATH, suffix: "/." },
  [WRITE | EXECUTE]: { flags: O_WRONLY | O_TMPFILE },
};
/**
 * The results of a trial open(2) that count as "access allowed". Either the permissions were sufficient, or the real
 * operation will fail with the same error.
 */
const NOT_DENIED = new Set(["OK", "EPERM", "ENOTSUP", "EROFS", "ENOSPC", "EDQUOT"]);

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
process.on("message", ({ path, uid, gid, gids, flags, suffix = "" }) => {
  let fd;
  try {
    fd = fs.openSync(Buffer.from(path, "hex"), ${O_PATH | O_NOFOLLOW});
    process.setgroups(gids);
    process.setegid(gid);
    process.seteuid(uid);
    process.send(tryOpen("/proc/self/fd/" + fd + suffix, flags));
  } catch {
    process.send("UNKNOWN");
  } finally {
    process.seteuid(0);
    if (fd !== undefined) fs.closeSync(fd);
  }
});`;

/**
 * A script that switches to a user and calls access(2). Each check needs a new process, because access(2) tests the
 * real user ID, which Node.js can change only once.
 */
const ACCESS_PROGRAM = `
const { uid, gid, gids, rights } = JSON.parse(process.argv[1]);
process.setgroups(gids);
process.setgid(gid);
process.setuid(uid);
require("node:fs").access(process.argv[2], rights, (error) => process.stdout.write(error?.code ?? "OK"));`;

/** The process that runs `OPEN_PROGRAM`. It ends when it is idle, or when the server ends. */
class Prober {
  private readonly child: ChildProcess = spawn(process.execPath, ["-e", OPEN_PROGRAM], {
    cwd: "/",
    env: {},
    stdio: ["ignore", "ignore", "ignore", "ipc"],
  });
  private readonly waiting: ((result?: string) => void)[] = [];
  private readonly idleTimer = setTimeout(() => {
    if (this.waiting.length === 0 && this.isRunning) this.child.disconnect();
  }, IDLE_MS).unref();

  constructor() {
    this.child.unref();
    this.child.on("message", (result: string) => {
      this.waiting.shift()?.(result);
      this.idleTimer.refresh();
      if (this.waiting.length === 0) this.child.channel?.unref();
    });
    for (const event of ["error", "disconnect"])
      this.child.on(event, () => {
        if (this.isRunning) this.child.disconnect();
        for (const resolve of this.waiting.splice(0)) resolve();
      });
  }

  get isRunning(): boolean {
    return this.child.connected;
  }

  async ask(request: object): Promise<string | undefined> {
    if (!this.isRunning) return undefined;
    this.child.channel?.ref();
    this.child.send(request);
    return new Promise((resolve) => this.waiting.push(resolve));
  }
}

let prober: Prober | undefined;

/** Checks a non-owner's permissions with open(2) in a reused child process. Returns undefined if it cannot decide. */
export async function probeWithOpen(
  file: PathFile,
  { uid, gid, gids }: User,
  rights: number,
): Promise<boolean | undefined> {
  const probe = (file.type === "directory" ? DIRECTORY_PROBES : FILE_PROBES)[rights];
  if (probe === undefined) return undefined;
  if (!prober?.isRunning) prober = new Prober();
  const path = Buffer.from(stringToBytes(file.path)).toString("hex");
  return decisionOf(await prober.ask({ path, uid, gid, gids, ...probe }));
}

/** Checks permissions with access(2) in a new process, which is slow. Returns undefined if it cannot decide. */
export async function probeWithAccess(
  file: PathFile,
  { uid, gid, gids }: User,
  rights: number,
): Promise<boolean | undefined> {
  const request = JSON.stringify({ uid, gid, gids, rights });
  return decisionOf(await runOnFile(file.path, process.execPath, ["-e", ACCESS_PROGRAM, request]));
}

function decisionOf(result: string = "UNKNOWN"): boolean | undefined {
  if (result === "EACCES") return false;
  return NOT_DENIED.has(result) ? true : undefined;
}
