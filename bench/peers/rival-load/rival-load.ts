import { join } from "node:path";
import { buildGo } from "../../harness/go-program.ts";
import { ROOT } from "../../harness/workers.ts";
import type { Workspace } from "../../harness/workspace.ts";

export const INSTALL_GO = "install Go 1.27 or later, with access to a module proxy";

/**
 * Compiles the client for ZooKeeper and NATS, and returns its path.
 * @throws Error with the compiler's output
 */
export async function buildRivalLoad(workspace: Workspace): Promise<string> {
  const program = join(workspace.directory, "rival-load.exe");
  await buildGo(workspace, program, { module: join(ROOT, "bench", "peers", "rival-load") });
  return program;
}
