/** The steps of the `scale` part that differ between Sundial and etcd. */
import { createHash } from "node:crypto";
import { createReadStream, statSync } from "node:fs";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { KvConsistency, KvStatus, KvV1Client } from "../../src/kv/gen/kv.ts";
import { parseAddress, RpcClient, tcpTransport } from "../../src/oncrpc/index.ts";
import type { KvCluster } from "../harness/kv-cluster.ts";
import { runForJson, runProgram } from "../harness/run-program.ts";
import { kvWork } from "../harness/work-servers.ts";
import { ROOT } from "../harness/workers.ts";
import type { Workspace } from "../harness/workspace.ts";
import type { EtcdCluster } from "../peers/etcd/etcd-cluster.ts";
import type { SundialCluster } from "../sundial/sundial-cluster.ts";

const KV_CLIENT = join(ROOT, "bin", "kv_client");
const READ_TIMEOUT_MS = 10_000;
const SHA256_BYTES = 32;

/** The number of keys that were written, and the size of each value. */
export interface StoreSize {
  readonly keys: number;
  readonly valueBytes: number;
}

/** A running cluster, and its own system's clients. */
export interface Subject {
  readonly cluster: KvCluster & { readonly dataDirs: readonly string[] };
  /** Returns the command line of the client that sends a `Work` to a server. */
  client(server: number): readonly string[];
  /** Reads a key linearizably from one server, and returns the size of its value. */
  valueBytes(server: number, key: string): Promise<number>;
  backUp(server: number, file: string): Promise<void>;
  /** Rejects if a backup file is damaged or incomplete. */
  checkBackup(file: string, size: StoreSize): Promise<void>;
}

function addressOf(cluster: KvCluster, server: number): string {
  return cluster.addresses.split(",")[server]!;
}

export function sundialSubject(workspace: Workspace, cluster: SundialCluster): Subject {
  return {
    cluster,
    client: (server) => kvWork(ROOT, addressOf(cluster, server)),
    async valueBytes(server, key) {
      const transport = tcpTransport(parseAddress(addressOf(cluster, server)));
      const rpc = new RpcClient(transport, { timeoutMs: READ_TIMEOUT_MS });
      try {
        const args = { key: Buffer.from(key), revision: 0, consistency: KvConsistency.KV_LINEARIZABLE };
        const { result } = await new KvV1Client(rpc).get(args);
        if (result.status !== KvStatus.KV_OK) throw new Error(`KV_GET: ${JSON.stringify(result)}`);
        return result.pair.value.length;
      } finally {
        rpc.close();
      }
    },
    async backUp(server, file) {
      const args = [KV_CLIENT, `--server=${addressOf(cluster, server)}`, "snapshot", "save", file];
      await runProgram(workspace, process.execPath, args);
    },
    async checkBackup(file, { keys }) {
      const args = [KV_CLIENT, "--output=json", "snapshot", "status", file];
      const found = await runForJson<{ keys: number }>(workspace, process.execPath, args);
      if (found.keys !== keys) throw new Error(`Sundial's backup has ${found.keys} keys instead of ${keys}`);
    },
  };
}

export function etcdSubject(cluster: EtcdCluster): Subject {
  return {
    cluster,
    client: (server) => cluster.worker(addressOf(cluster, server)),
    // Use the JSON gateway, because the gRPC client waits for a second or more before it connects again.
    async valueBytes(server, key) {
      const response = await fetch(`http://${addressOf(cluster, server)}/v3/kv/range`, {
        method: "POST",
        body: JSON.stringify({ key: btoa(key) }),
        signal: AbortSignal.timeout(READ_TIMEOUT_MS),
      });
      const body = (await response.json()) as { kvs?: [{ value: string }] };
      if (body.kvs === undefined) throw new Error(`etcd's range: ${JSON.stringify(body)}`);
      return Buffer.byteLength(body.kvs[0].value, "base64");
    },
    backUp: (server, file) => cluster.backUp(server, file),
    checkBackup: checkEtcdBackup,
  };
}

/** An etcd backup is the server's database file, followed by its SHA-256. */
async function checkEtcdBackup(file: string, { keys, valueBytes }: StoreSize): Promise<void> {
  const databaseBytes = statSync(file).size - SHA256_BYTES;
  if (databaseBytes < keys * valueBytes)
    throw new Error(`etcd's backup has ${databaseBytes} bytes, which is too small for ${keys} values`);
  const hash = createHash("sha256");
  await pipeline(createReadStream(file, { end: databaseBytes - 1, highWaterMark: 1 << 20 }), hash);
  if (!hash.digest().equals(await buffer(createReadStream(file, { start: databaseBytes }))))
    throw new Error("etcd's backup does not match its hash");
}
