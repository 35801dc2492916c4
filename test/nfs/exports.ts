/** Starts servers for each kind of file system, with and without root. */
import { execFileSync } from "node:child_process";
import { chmodSync, chownSync, mkdirSync, statfsSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { ROOT, type RunningProgram, start } from "../support/child-programs.ts";
import { eventually, HopelessError } from "../support/eventually.ts";
import { loaderFlags } from "../support/loader-flags.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";

export interface RunningExport {
  readonly directory: string;
  readonly port: number;
  stop(): Promise<void>;
}

export const SETUPS = [
  "plain-root",
  "plain-user",
  "overlay-root",
  "overlay-user",
  "memfs-root",
  "memfs-user",
] as const;
export type Setup = (typeof SETUPS)[number];

/** The user of a server without root. The kernel tests have no such user. */
export const SERVER_UID = 4242;
const OVERLAYFS_MAGIC = 0x794c_7630;

export const NFSD: string = join(ROOT, "bin", "nfsd-ts");

/** Waits for a server's port, which `nfsd-ts` prints in its mount command, and serve.ts in JSON. */
export function portOf(server: RunningProgram): Promise<number> {
  return eventually("the directory is served", () => {
    if (server.process.exitCode !== null) throw new HopelessError(server.stderr());
    const port = /\bport(?:=|":)(\d+)\D/.exec(server.stdout())?.[1];
    return port === undefined ? undefined : Number(port);
  });
}

/** What serves a directory: `serveNfs` in the thread of a test program, or the command. */
export type Server = "serveNfs" | "nfsd-ts";

function commandFor(kind: Server, directory: string, port: number, uid: number | undefined): string[] {
  if (kind === "nfsd-ts") {
    const command = [process.execPath, NFSD, directory, "--writable", `--port=${port}`];
    const user = [`--reuid=${uid}`, `--regid=${uid}`, "--clear-groups", "--pdeathsig=KILL"];
    return uid ? ["setpriv", ...user, "--", ...command] : command;
  }
  const program = new URL("./serve.ts", import.meta.url);
  const args = [directory, String(port), ...(uid === undefined ? [] : [String(uid)])];
  return [process.execPath, ...loaderFlags(program), fileURLToPath(program), ...args];
}

export async function startServer(
  directory: string,
  port: number,
  uid?: number,
  kind: Server = "serveNfs",
): Promise<RunningExport> {
  const server = start(commandFor(kind, directory, port, uid));
  const realPort = await portOf(server);
  server.process.stderr!.on("data", (text) => process.stderr.write(text));
  const stop = async (): Promise<void> => {
    server.process.kill("SIGKILL");
    await server.ended;
  };
  return { directory, port: realPort, stop };
}

/** An overlay needs `enterNamespaces`. Its lower layer contains the file `image/file`. */
export async function startExport(setup: Setup, kind: Server = "serveNfs"): Promise<RunningExport> {
  const uid = setup.endsWith("-user") ? SERVER_UID : 0;
  if (setup.startsWith("memfs")) return startServer("memfs", 0, uid);
  const directory = scratchDirectory();
  chmodSync(dirname(directory), 0o755);
  const mounts = setup.startsWith("overlay") ? mountOverlay(directory, uid) : [];
  chmodSync(directory, 0o777);
  chownSync(directory, uid, uid);
  const server = await startServer(directory, 0, uid, kind);
  const stop = async (): Promise<void> => {
    await server.stop();
    for (const path of mounts) execFileSync("umount", [path]);
  };
  return { ...server, stop };
}

/** @returns the mount points, in the order for unmounting */
function mountOverlay(directory: string, uid: number): string[] {
  const layers = scratchDirectory();
  // An overlay cannot be the upper layer of another one.
  const needsTmpfs = statfsSync(layers).type === OVERLAYFS_MAGIC;
  if (needsTmpfs) execFileSync("mount", ["-t", "tmpfs", "tmpfs", layers]);
  for (const name of ["lower/image", "upper", "work"]) mkdirSync(join(layers, name), { recursive: true });
  writeFileSync(join(layers, "lower/image/file"), "old\n");
  for (const name of ["lower/image", "lower/image/file"]) chownSync(join(layers, name), uid, uid);
  const options = "lowerdir=lower,upperdir=upper,workdir=work";
  execFileSync("mount", ["-t", "overlay", "-o", options, "overlay", directory], { cwd: layers });
  return needsTmpfs ? [directory, layers] : [directory];
}
