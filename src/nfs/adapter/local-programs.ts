/** Runs programs on local files, for the system calls that Node.js lacks. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, constants, openSync, promises } from "node:fs";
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
 * @returns whether the program has succeeded
 */
export async function runOnFile(path: string, program: string, args: readonly string[]): Promise<boolean> {
  // Open the file synchronously, because Node's thread pool may be full of calls that wait for this NFS server.
  const fd = openSync(nativeOf(path), O_PATH | constants.O_NOFOLLOW);
  try {
    const child = spawn(program, [...args, "/proc/self/fd/3"], {
      cwd: "/",
      env,
      stdio: ["ignore", "ignore", "ignore", fd],
    });
    const [code] = await once(child, "close");
    return code === 0;
  } catch {
    return false;
  } finally {
    closeSync(fd);
  }
}
