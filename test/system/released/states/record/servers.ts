/** Runs the released servers that the recorders use. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type RealCluster, seatsFrom9001, withServers } from "../../../../support/real-cluster.ts";
import type { RealServer } from "../../../../support/real-server.ts";
import { scratchDirectory } from "../../../../support/scratch-directory.ts";
import { pack } from "../../archive.ts";
import { Release } from "../../release.ts";
import { STATES } from "../states.ts";

/** A change of one constant in a release's package. */
export interface Patch {
  readonly file: string;
  readonly find: string;
  readonly replace: string;
}

/** Runs `record` with a new single server of a release. */
export async function withReleasedServer(
  version: string,
  record: (cluster: RealCluster, server: RealServer) => Promise<void>,
  patch?: Patch,
): Promise<void> {
  const release = new Release(version);
  if (patch !== undefined) {
    const path = join(await release.package(), patch.file);
    writeFileSync(path, readFileSync(path, "utf8").replace(patch.find, patch.replace));
  }
  const directory = scratchDirectory();
  const executable = await release.program("kv_server");
  await withServers({ executable, directory, seats: seatsFrom9001(1, directory) }, async (cluster) => {
    cluster.server(1).start();
    await record(cluster, await cluster.leader());
  });
}

export function keepState(name: string, directory: string): Promise<void> {
  return pack(directory, join(STATES, `${name}.tar.br`), ["lock-*", "*.mdb-lock", "*.tmp"]);
}

export function keepExpected(name: string, expected: object): void {
  writeFileSync(join(STATES, `${name}.json`), JSON.stringify(expected));
}
