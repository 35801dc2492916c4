import { join } from "node:path";
import type { Contestant } from "../../harness/kv-cluster.ts";
import { runProgram } from "../../harness/run-program.ts";
import { findTool } from "../../harness/tool.ts";
import { ROOT } from "../../harness/workers.ts";
import type { Workspace } from "../../harness/workspace.ts";
import { EtcdCluster } from "./etcd-cluster.ts";
import { buildEtcdLoad } from "./etcd-load.ts";

const INSTALL_ETCD = "etcd: apt install etcd-server";
const INSTALL_CLIENT =
  "etcd's Go client: apt install golang-go golang-etcd-server-dev, or a Go toolchain that reaches a module proxy";

/** @returns etcd, or one line that says what to install for it */
export async function prepareEtcd(
  workspace: Workspace,
  etcd: string | undefined = findTool("etcd"),
): Promise<Contestant<EtcdCluster> | string> {
  if (etcd === undefined) return INSTALL_ETCD;
  if (findTool("go") === undefined) return INSTALL_CLIENT;
  let load: Awaited<ReturnType<typeof buildEtcdLoad>>;
  try {
    load = await buildEtcdLoad(workspace);
  } catch (error) {
    return `${INSTALL_CLIENT} (${(error as Error).message})`;
  }
  const version = /etcd Version: (\S+)/.exec(await runProgram(workspace, etcd, ["--version"]))?.[1];
  return {
    name: `etcd ${version?.replace(/\.\d+$/, "")}`,
    measured: `etcd ${version}, 3 servers, default settings, driven by ${load.client}`,
    start: () => EtcdCluster.start(workspace, etcd, load.program),
  };
}

/** The same for the version that `peers/etcd-server` pins, which is built for it. */
export async function preparePinnedEtcd(workspace: Workspace): Promise<Contestant<EtcdCluster> | string> {
  const etcd = join(workspace.directory, "etcd-server.exe");
  try {
    await runProgram(
      workspace,
      findTool("go") ?? "go",
      ["build", "-mod=readonly", "-buildvcs=false", "-o", etcd, "."],
      { cwd: join(ROOT, "bench", "peers", "etcd-server") },
    );
  } catch (error) {
    return `etcd 3.6: a recent Go toolchain that reaches a module proxy (${(error as Error).message})`;
  }
  return prepareEtcd(workspace, etcd);
}
