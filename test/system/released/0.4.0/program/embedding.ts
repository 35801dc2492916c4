/** Uses `sundial-kv/server`. */
import assert from "node:assert/strict";
import { join } from "node:path";
import {
  type ClusterOptions,
  type CommonOptions,
  type EmbeddedClientOptions,
  type EmbeddedCluster,
  type EmbeddedServer,
  EmbeddedServerError,
  type EmbeddedServerErrorCode,
  type ServerLogEntry,
  type ServerOptions,
  startCluster,
  startServer,
} from "sundial-kv/server";

const PATIENT: EmbeddedClientOptions = { timeoutMs: 60_000 };

export async function useEmbeddedCluster(): Promise<void> {
  const log: ServerLogEntry[] = [];
  const common: CommonOptions = { onLog: (entry) => log.push(entry), maxValueBytes: 1_024 };
  const options: ClusterOptions = { ...common, size: 1 };
  const cluster: EmbeddedCluster = await startCluster(options);
  const kv = cluster.client(PATIENT);
  await kv.put("key", "value");
  const leader: EmbeddedServer = await cluster.leader();
  assert.deepEqual(cluster.addresses, [leader.address]);
  await leader.kill();
  assert.equal(leader.pid, undefined);
  await leader.restart();
  assert.equal((await kv.get("key"))?.value.toString(), "value");
  await cluster.close();
  assert.ok(log.some(({ server, level }) => server === 1 && level === "info"));
}

export async function useEmbeddedServer(): Promise<void> {
  const options: ServerOptions = { dataDir: join(import.meta.dirname, "embedded") };
  const server = await startServer(options);
  assert.equal(await server.client(PATIENT).add("count"), 1);
  await server.close();
  const closed: EmbeddedServerErrorCode = "CLOSED";
  await assert.rejects(
    server.restart(),
    (error) => error instanceof EmbeddedServerError && error.code === closed,
  );
}
