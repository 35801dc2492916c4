import { cpSync } from "node:fs";
import { join } from "node:path";
import type { RealCluster } from "../../support/real-cluster.ts";
import type { RealServer } from "../../support/real-server.ts";
import type { Specimen } from "./opener.ts";

const KEYS = 400;
const ROUNDS = 3;

/** Puts, changes and removes keys, with values from nothing to some pages of LMDB. */
async function fill(cluster: RealCluster, round: number): Promise<void> {
  const kv = cluster.client();
  await Promise.all(
    Array.from({ length: KEYS }, async (_, key) => {
      const name = `key ${key}`;
      const bytes = key % 50 === 0 ? 20_000 : (key * 7) % 900;
      if ((key + round) % 9 === 0) await kv.delete(name);
      else await kv.put(name, `${name} ${round} `.repeat(1 + Math.floor(bytes / 12)));
    }),
  );
}

/**
 * What is left of a server that was stopped, with all in its store, and of one that was killed, with a part of it in the
 * log alone. The server is stopped afterwards, the others run.
 *
 * @param directory  where they are put
 */
export async function makeSpecimens(
  cluster: RealCluster,
  server: RealServer,
  directory: string,
): Promise<Specimen[]> {
  const { id, address } = server;
  const snapshot = join(directory, "snapshot");
  const keep = (name: string): Specimen => {
    const copy = join(directory, name);
    cpSync(server.dataDir, copy, { recursive: true, filter: (path) => !path.includes("lock-") });
    return { id, address, directory: copy, snapshot };
  };
  for (let round = 0; round < ROUNDS; round++) await fill(cluster, round);
  const saved = await cluster.kvClient("snapshot", "save", snapshot);
  if (saved.code !== 0) throw new Error(saved.stderr);
  await cluster.settled();
  await server.kill("SIGTERM");
  const stopped = keep("stopped");
  server.start();
  await cluster.settled();
  await fill(cluster, ROUNDS);
  await cluster.settled();
  await server.kill("SIGKILL");
  return [stopped, keep("killed")];
}
