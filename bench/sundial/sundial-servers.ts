import { kvWork, type Servers, serversOf } from "../harness/work-servers.ts";
import type { Workspace } from "../harness/workspace.ts";
import { SundialCluster } from "./sundial-cluster.ts";

/**
 * Starts a cluster of the build in `root`, which is driven by that build's client.
 * @param label  distinguishes the directories of clusters that run at the same time
 */
export async function startBuild(workspace: Workspace, root: string, label?: string): Promise<Servers> {
  return serversOf(await SundialCluster.start(workspace, { root, label }), (addresses) =>
    kvWork(root, addresses),
  );
}
