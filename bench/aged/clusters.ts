/** The steps of the `aged` part that differ between Sundial and etcd. */
import {
  KV_HISTORY_BYTES,
  KV_HISTORY_CHANGES,
  KvConsistency,
  KvStatus,
  KvV1Client,
} from "../../src/kv/gen/kv.ts";
import { HISTORY_KEPT_SHARE } from "../../src/kv/native/policy.ts";
import { recordBytes } from "../../src/kv/record-format/record-codec.ts";
import { parseAddress, RpcClient, tcpTransport } from "../../src/oncrpc/index.ts";
import { workerArgs } from "../harness/workers.ts";
import { post } from "../large/etcd-subject.ts";
import { CALL_TIMEOUT_MS, type LargeCluster, leaderOf } from "../large/subject.ts";
import type { EtcdCluster } from "../peers/etcd/etcd-cluster.ts";
import type { SundialCluster } from "../sundial/sundial-cluster.ts";
import { type AgedJob, HISTORY_BYTES } from "./plan.ts";

const KEY_BYTES = 10;

export interface History {
  /** The size of the largest history among the servers. */
  readonly bytes: number;
  readonly oldestRevision: number;
}

export interface AgedCluster {
  readonly servers: LargeCluster["servers"];
  /** The most bytes of values in one transaction of the bulk load. */
  readonly batchBytes: number;
  /** Returns the command line of the client for an `AgedJob`. */
  client(): Promise<string[]>;
  /** Returns the state of the history. Call it often while `job` runs, and once afterwards. */
  pollHistory(job: AgedJob): Promise<History>;
}

export function agedSundial(servers: SundialCluster): AgedCluster {
  const addresses = servers.addresses.split(",");
  return {
    servers,
    batchBytes: 1 << 20,
    async client() {
      const leaderFirst = new Set([addresses[await servers.leader()], ...addresses]);
      return [process.execPath, ...workerArgs("aged-client", [[...leaderFirst].join()])];
    },
    async pollHistory() {
      const histories = await Promise.all(addresses.map(historyAt));
      return {
        bytes: Math.max(...histories.map(({ bytes }) => bytes)),
        oldestRevision: Math.max(...histories.map(({ oldestRevision }) => oldestRevision)),
      };
    },
  };
}

async function historyAt(address: string): Promise<History> {
  const rpc = new RpcClient(tcpTransport(parseAddress(address)), { timeoutMs: CALL_TIMEOUT_MS });
  const args = { consistency: KvConsistency.KV_SERIALIZABLE };
  const { header, result } = await new KvV1Client(rpc).settings(args).finally(() => rpc.close());
  // A server refuses the call while it installs a snapshot.
  if (result.status !== KvStatus.KV_OK) return { bytes: 0, oldestRevision: 0 };
  const used = (name: number): number =>
    result.ok.settings.find(({ setting }) => setting.name === name)!.used;
  return { bytes: used(KV_HISTORY_BYTES), oldestRevision: header.revision - used(KV_HISTORY_CHANGES) };
}

/** etcd has no limit on the size of its history, so this cluster is compacted to the versions that Sundial keeps. */
export async function agedEtcd(cluster: LargeCluster): Promise<AgedCluster> {
  const servers = cluster.servers as EtcdCluster;
  const address = await leaderOf(cluster);
  /** The bytes that had been overwritten at each poll since the oldest revision. */
  const polls = [{ revision: 1, bytes: 0 }];
  return {
    servers,
    // etcd keeps thousands of log entries in memory, whatever their size.
    batchBytes: 10_000,
    client: async () => servers.worker(await leaderOf(cluster), "aged"),
    async pollHistory({ kind, batchKeys, valueBytes }) {
      const revision = await cluster.revision(address);
      const last = polls.at(-1)!;
      const overwritesEach = { seed: 0, bulk: batchKeys, writers: 1, steady: 1 }[kind];
      const bytes =
        last.bytes + (revision - last.revision) * overwritesEach * recordBytes(KEY_BYTES, valueBytes);
      polls.push({ revision, bytes });
      const historyBytes = bytes - polls[0]!.bytes;
      if (historyBytes > HISTORY_BYTES) {
        while (bytes - polls[0]!.bytes > HISTORY_KEPT_SHARE * HISTORY_BYTES) polls.shift();
        await post(address, "kv/compaction", { revision: polls[0]!.revision });
      }
      return { bytes: historyBytes, oldestRevision: polls[0]!.revision };
    },
  };
}
