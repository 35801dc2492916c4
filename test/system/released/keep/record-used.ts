/**
 * Records two data sets, each with a snapshot file of the same name:
 *
 * - `used`: a server with transactions, leases, a lock, permissions, revocations and settings. Some of each are in its key
 *   image, some only in its checkpoint, and some only in its log.
 * - `restored`: a server that was restored from `used.sundial`, so that its revisions have leaped, and was then used again.
 */
import { join } from "node:path";
import { KV_LEASE_MAX_MS, KV_MAY_ADMINISTER, KV_MAY_READ, KV_MAY_WRITE } from "../../../../src/kv/gen/kv.ts";
import type { KvClient, KvRight } from "../../../../src/kv/index.ts";
import { metaItemCodec } from "../../../../src/kv/native/store/format/meta-item.ts";
import { unseal } from "../../../../src/kv/native/store/format/record-codec.ts";
import { LmdbRecordStore } from "../../../../src/kv/native/store/lmdb/lmdb-record-store.ts";
import type { RpcClient } from "../../../../src/oncrpc/index.ts";
import { type RealCluster, seatsFrom9001, withServers } from "../../../support/real-cluster.ts";
import type { RealServer } from "../../../support/real-server.ts";
import { scratchDirectory } from "../../../support/scratch-directory.ts";
import { certify, clientOf } from "../certified.ts";
import type { Release } from "../release.ts";
import {
  type Holdings,
  type Lease,
  pairsOf,
  type ReplacedValue,
  rightsOf,
  type Truth,
  toBytes,
  toText,
} from "../truth.ts";
import { Chronicle } from "./chronicle.ts";
import { keep, saveSnapshot, truthOf } from "./record-data.ts";
import { checkpoint, makeImages } from "./upkeep.ts";

const ALL_RIGHTS = KV_MAY_READ | KV_MAY_WRITE | KV_MAY_ADMINISTER;
const SAVED_SETTINGS = { quotaBytes: 3 * 2 ** 30, historyBytes: null };
const LOGGED_SETTINGS = { historyChanges: 1_000_000 };
const PREFERRED_LEADERS = [1];

export async function recordUsed(release: Release, into: string): Promise<void> {
  const user = new User();
  let oldest = 0;
  await withServer(release, [], async (cluster, server, kv) => {
    user.connect(kv, server);
    await kv.access.change({ granted: [right("user:admin", KV_MAY_ADMINISTER, "", "")] });
    await user.use("image");
    oldest = await makeImages(cluster);
    await user.use("saved");
    await kv.changeSettings(SAVED_SETTINGS);
    await kv.cluster.preferLeaders(PREFERRED_LEADERS);
    await checkpoint(cluster, server);
    const saved = (await server.status()).header.revision;
    await user.use("later");
    await kv.changeSettings(LOGGED_SETTINGS);
    await keep(join(into, "used"), cluster, await user.finish(cluster, oldest), "SIGKILL");
    await requireOnDisk(server, saved);
    server.start();
    await saveSnapshot(cluster, release, join(into, "used.sundial"));
  });
  await withServer(release, [`--restore=${join(into, "used.sundial")}`], async (cluster, server, kv) => {
    user.connect(kv, server);
    await user.use("leapt");
    await keep(join(into, "restored"), cluster, await user.finish(cluster, oldest), "SIGKILL");
    server.start();
    await saveSnapshot(cluster, release, join(into, "restored.sundial"));
  });
}

/** Runs `record` with a new single server of the release, which requires certificates. */
async function withServer(
  release: Release,
  flags: readonly string[],
  record: (cluster: RealCluster, server: RealServer, kv: KvClient) => Promise<void>,
): Promise<void> {
  const executable = await release.program("kv_server");
  const directory = scratchDirectory();
  await withServers({ executable, directory, flags, seats: seatsFrom9001(1, directory) }, async (cluster) => {
    const server = cluster.server(1);
    await certify(server);
    server.start();
    await cluster.leader();
    await record(cluster, server, clientOf(cluster));
  });
}

/** Uses each feature once, and remembers the state that this creates. */
class User {
  private readonly chronicle = new Chronicle();
  private readonly leases: Lease[] = [];
  private readonly queue: string[] = [];
  private readonly replaced: ReplacedValue[] = [];
  private rpc!: RpcClient;
  private kv!: KvClient;

  connect(kv: KvClient, server: RealServer): void {
    this.kv = kv;
    this.rpc = server.connect(60_000);
  }

  /** Disconnects, and returns the expected contents of the store from revision `oldest` on. */
  async finish(cluster: RealCluster, oldest: number): Promise<Truth> {
    this.rpc.close();
    const truth = await truthOf(cluster, this.chronicle);
    const holdings: Holdings = {
      oldest,
      changes: await changesOf(this.kv, oldest, truth.revision),
      sessions: (await cluster.server(1).status()).status.sessions,
      leases: this.leases,
      queue: this.queue,
      rights: await rightsOf(this.kv),
      settings: { ...SAVED_SETTINGS, ...LOGGED_SETTINGS },
      preferredLeaders: PREFERRED_LEADERS,
      replaced: this.replaced.filter(({ revision }) => revision >= oldest),
    };
    return { ...truth, holdings };
  }

  /** @param name  five characters */
  async use(name: string): Promise<void> {
    await this.transact(name);
    await this.lease(name);
    const granted = [
      right("user:guest", KV_MAY_READ, `${name}/`, `${name}0`),
      { ...right("user:guest", KV_MAY_READ, `${name}/b`, `${name}/c`), denied: true },
      { ...right(`cert:ABC${this.queue.length}`, ALL_RIGHTS, "", ""), denied: true },
    ];
    await this.kv.access.change({ granted });
    this.queue.push(await this.chronicle.lock(this.rpc, `${name}/s4`, "lock", KV_LEASE_MAX_MS));
  }

  /** Each way in which a transaction can end is the last of a session. */
  private async transact(name: string): Promise<void> {
    const { chronicle, rpc, kv } = this;
    await kv.txn().put(`${name}/a`, "one").put(`${name}/b`, "two").put(`${name}/c`, "three").commit();
    // What was read before a compaction is not told again, so those sessions go on.
    const session = name === "image" ? "saved" : name;
    const checks = [{ key: `${name}/a` }];
    await chronicle.txn(
      rpc,
      `${session}/s1`,
      { checks },
      {
        ops: [
          { kind: "KV_OP_GET", key: `${name}/a` },
          { kind: "KV_OP_PUT", key: `${name}/a`, value: "changed" },
          { kind: "KV_OP_DELETE", key: `${name}/c` },
          { kind: "KV_OP_ADD", key: "count", number: 7 },
          { kind: "KV_OP_PUT_NUMBERED", key: "jobs/", value: name },
          { kind: "KV_OP_RANGE", key: "jobs/", end: "jobs0" },
        ],
      },
    );
    await chronicle.txn(rpc, `${session}/s2`, { checks });
    await chronicle.txn(rpc, `${session}/s3`, { ops: [{ kind: "KV_OP_ADD", key: `${name}/a`, number: 1 }] });
  }

  private async lease(name: string): Promise<void> {
    for (const endsWithKeys of [false, true]) {
      const ttlMs = KV_LEASE_MAX_MS - this.leases.length;
      const { id: lease } = await this.kv.leases.grant(ttlMs, { keepAlive: false, endsWithKeys });
      const [one, two, free] = ["one", "two", "free"].map((key) => `leased/${this.leases.length}/${key}`) as [
        string,
        string,
        string,
      ];
      await this.kv
        .txn()
        .put(one, name, { lease })
        .put(two, name, { lease })
        .put(free, name, { lease })
        .commit();
      const { revision } = await this.kv.put(free, "without a lease");
      await this.kv.put(free, "still without a lease");
      this.replaced.push(
        { key: free, revision: revision - 1, hadLease: true },
        { key: free, revision, hadLease: false },
      );
      await this.kv.put(two, "keeps its lease", { keepLease: true });
      this.leases.push({ id: lease, ttlMs, endsWithKeys, keys: [one, two] });
    }
  }
}

function right(who: string, may: number, start: string, end: string): KvRight {
  return { who, denied: false, may, start: toBytes(start), end: toBytes(end) };
}

/** @param last  has changed one key */
async function changesOf(kv: KvClient, oldest: number, last: number): Promise<Holdings["changes"]> {
  const changes: Holdings["changes"][number][] = [];
  for (const [key, pair] of await pairsOf(kv, oldest)) changes.push({ revision: oldest, key, pair });
  for await (const { kind, key, value, ...revisions } of kv.watch({ from: oldest + 1 })) {
    const pair = { value: toText(value), ...revisions };
    changes.push({ revision: pair.modRevision, key: toText(key), ...(kind === "put" && { pair }) });
    if (pair.modRevision === last) break;
  }
  return changes;
}

/** The server makes checkpoints by itself, too. */
async function requireOnDisk({ dataDir }: RealServer, saved: number): Promise<void> {
  const records = await LmdbRecordStore.open(join(dataDir, "store.mdb"));
  const { revision } = unseal(metaItemCodec, records.meta()!);
  await records.close();
  if (revision !== saved) throw new Error("the last writes are not only in the log: try again");
}
