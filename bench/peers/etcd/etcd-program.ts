import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { buildGo, cachedProgram } from "../../harness/go-program.ts";
import { ROOT } from "../../harness/workers.ts";
import type { Workspace } from "../../harness/workspace.ts";

const SOURCES = join(ROOT, "bench", "peers", "etcd-server");
const MODULE = "go.etcd.io/etcd/server/v3";
const GO_MOD = readFileSync(join(SOURCES, "go.mod"), "utf8");

/** The version that the benchmarks compare with. */
export const PINNED_ETCD: string = new RegExp(`${MODULE} v(\\S+)`).exec(GO_MOD)![1]!;

/**
 * Returns the path of an etcd server.
 * @param wanted  a program, or a version from 3.5 on, which is built once and then cached
 * @throws Error with the compiler's output
 */
export async function etcdProgram(
  workspace: Workspace,
  wanted: string = process.env["SUNDIAL_ETCD"] || PINNED_ETCD,
): Promise<string> {
  if (!/^\d+\.\d+\.\d+(-[\w.]+)?$/.test(wanted)) return wanted;
  return cachedProgram(`etcd/etcd-${wanted}`, (output) =>
    buildGo(
      workspace,
      output,
      wanted === PINNED_ETCD
        ? { module: SOURCES }
        : { module: moduleFor(workspace, wanted), mayResolve: true },
    ),
  );
}

/** Returns the path of `etcdctl` in the pinned version, which is built once and then cached. */
export function etcdctlProgram(workspace: Workspace): Promise<string> {
  return cachedProgram(`etcd/etcdctl-${PINNED_ETCD}`, (output) =>
    buildGo(workspace, output, { module: join(ROOT, "bench", "peers", "etcdctl") }),
  );
}

/** Creates a module that builds another version, with the dependencies that this version declares. */
function moduleFor(workspace: Workspace, version: string): string {
  const directory = workspace.subdirectory(`etcd-server-${version}`);
  const preamble = GO_MOD.slice(0, GO_MOD.indexOf("require"));
  copyFileSync(join(SOURCES, "main.go"), join(directory, "main.go"));
  writeFileSync(join(directory, "go.mod"), `${preamble}require ${MODULE} v${version}\n`);
  return directory;
}
