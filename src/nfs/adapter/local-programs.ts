/** Runs programs on local files, for the system calls that Node.js lacks. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, constants, openSync, promises } from "node:fs";
import { text } from "node:stream/consumers";
import { O_PATH } from "./identities.ts";
import { BIGINT, nativeOf, type PromisesStats } from "./promises-fs.ts";

const env = { PATH: "/usr/bin:/bin:/run/current-system/sw/bin", LC_ALL: "C" };

/** Checks whether the kernel has the same file at `path`, which is not so for a virtual file system. */
export async function isLocalFile(path: string, { dev, ino }: PromisesStats): Promise<boolean> {
  if (process.platform !== "linux") return false;
  const local = await promises.lstat(path, BIGINT).catch(() => undefined);
  return local?.dev === BigInt(dev) && local.ino === BigInt(ino);
}

/**
 * Runs a program with a file as its last argument. The file is passed as a descriptor, because its name can contain
 * any bytes, and the program may be unable to search its directory.
 * @returns the program's output, or undefined if it has failed or is not installed
 */
export async function runOnFile(
  path: string,
  program: string,
  args: readonly string[],
): Promise<string | undefined> {
  // Open the file synchronously, because Node's thread pool may be full of calls that wait for this NFS server.
  const fd = openSync(nativeOf(path), O_PATH | constants.O_NOFOLLOW);
  try {
    const child = spawn(program, [...args, "/proc/self/fd/3"], {
      cwd: "/",
      env,
      stdio: ["ignore", "pipe", "ignore", fd],
    });
    const [[code], output] = await Promise.all([once(child, "close"), text(child.stdout!)]);
    return code === 0 ? output : undefined;
  } catch {
    return undefined;
  } finally {
    closeSync(fd);
  }
}
