/**
 * Records three data sets. The first two have a snapshot file of the same name.
 *
 * - `used`: a server with transactions, leases, a lock, permissions, revocations and settings. Some of each are in its key
 *   image, some only in its checkpoint, and some only in its log. Its disk was nearly full, so a record is split.
 * - `restored`: a server that was restored from `used.sundial`, so that its revisions have leaped, and was then used again.
 * - `upgraded`: a server that release 0.4.0 created (`states/before-stamps`), so its first change has no time or author.
 */

import { mkdirSync } from "node:fs";
import { join } from "node:path";
import {
  KV_LEASE_MAX_MS,
  KV_LEASE_MIN_MS,
  KV_MAY_ADMINISTER,
  KV_MAY_READ,
  KV_MAY_WRITE,
} from "../../../../src/kv/gen/kv.ts";
import type { KvClient, KvRight } from "../../../../src/kv/index.ts";
import { metaItemCodec } from "../../../../src/kv/native/store/format/meta-item.ts";
import { LmdbRecordStore } from "../../../../src/kv/native/store/lmdb/lmdb-record-store.ts";
import { GRANTORS_LEVEL } from "../../../../src/kv/protocol/feature-level.ts";
import { placeOf, seriesOf } from "../../../../src/kv/protocol/lease.ts";
import { URI_USERS } from "../../../../src/kv/protocol/uri-users.ts";
import { unseal } from "../../../../src/kv/record-format/record-codec.ts";
import type { RpcClient } from "../../../../src/oncrpc/index.ts";
import { eventually } from "../../../support/eventually.ts";
import { type RealCluster, seatsFrom9001, withServers } from "../../../support/real-cluster.ts";
import type { RealServer } from "../../../support/real-server.ts";
import { scratchDirectory } from "../../../support/scratch-directory.ts";
import { SmallDisk } from "../../../support/small-disk.ts";
import { certify, clientOf } from "../certified.ts";
import { holdLimitedLock } from "../limited-lock.ts";
import type { Release } from "../release.ts";
import { GRANT_TTL_MS, grantWithSecret, HTTP_FLAGS } from "../secret-grant.ts";
import { unpackState } from "../states/states.ts";
import {
  type Holdings,
  type Lease,
  pairsOf,
  type ReplacedValue,
  rightsOf,
  type SecretGrant,
  type Truth,
  toBytes,
  toText,
} from "../truth.ts";
import { Chronicle } from "./chronicle.ts";
import { keep, saveSnapshot, truthOf } from "./record-data.ts";
import { requireStored } from "./stored-features.ts";
import { checkpoint, makeImages } from "./upkeep.ts";

const ALL_RIGHTS = KV_MAY_READ | KV_MAY_WRITE | KV_MAY_ADMINISTER;
const SAVED_SETTINGS = { quotaBytes: 3 * 2 ** 30, historyBytes: null };
const LOGGED_SETTINGS = { historyChanges: 1_000_000 };
const PREFERRED_LEADERS = [1];
const ADMIN = right("user:admin", KV_MAY_ADMINISTER, "", "");
/** A server writes a key image only while more than 1 GiB is free. */
const DISK_MIB = 2_048;
/** With less than 64 MiB of free space, a server splits the records that need several pages. */
const NEARLY_FULL_BYTES = 48 << 20;
const LARGE_VALUE = Array.from({ length: 2_000 }, (_, at) => at).join();

export async function recordUsed(release: Release, into: string): Promise<void> {
  const user = new User();
  let oldest = 0;
  await withServer(release, ["--disk-reserve-mib=0"], async (cluster, server, kv, disk) => {
    user.connect(kv, server);
    await kv.access.change({ granted: [ADMIN, URI_USERS] });
    await user.use("image");
    await leaveGaps(cluster, server, kv);
    oldest = await makeImages(cluster);
    await disk.fill(NEARLY_FULL_BYTES);
    await kv.put("split", LARGE_VALUE);
    await user.createSecret();
    await user.outliveKey();
    user.limitedLock = await holdLimitedLock(kv);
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
  const features = { level: GRANTORS_LEVEL, hasSecret: true, hasStamps: true, hasGrantors: true };
  await requireStored(release, "used", { ...features, isSplit: true });
  await requireStored(release, "restored", { ...features, isSplit: false });
}

export async function recordUpgraded(release: Release, into: string): Promise<void> {
  const record: Recording = async (cluster, server, kv) => {
    await kv.changeSettings({ ...SAVED_SETTINGS, ...LOGGED_SETTINGS });
    await kv.cluster.preferLeaders(PREFERRED_LEADERS);
    const user = new User();
    user.connect(kv, server);
    await user.createSecret();
    await user.use("saved");
    await checkpoint(cluster, server);
    await user.use("later");
    const truth = await user.finish(cluster, 1);
    const holdings = { ...truth.holdings!, hasImage: false };
    await keep(join(into, "upgraded"), cluster, { ...truth, holdings }, "SIGKILL");
    server.start();
  };
  await withServer(release, [], record, "before-stamps");
  const features = {
    level: GRANTORS_LEVEL,
    hasSecret: true,
    hasStamps: true,
    hasGrantors: true,
    isSplit: false,
  };
  await requireStored(release, "upgraded", features);
}

/** Writes and deletes large values. Once compacted, they leave the free pages without which no record is split. */
async function leaveGaps(cluster: RealCluster, server: RealServer, kv: KvClient): Promise<void> {
  for (let at = 0; at < 4; at++) await kv.put(`gap/${at}`, Buffer.alloc(1_000_000));
  await checkpoint(cluster, server);
  await kv.deleteRange({ prefix: "gap/" });
}

type Recording = (cluster: RealCluster, server: RealServer, kv: KvClient, disk: SmallDisk) => Promise<void>;

/**
 * Runs `record` with a single server of the release, which requires certificates and has a disk of its own.
 * @param state  the recorded state that the server starts with. Default: the server is new.
 */
async function withServer(
  release: Release,
  flags: readonly string[],
  record: Recording,
  state?: string,
): Promise<void> {
  const executable = await release.program("kv_server");
  const disk = SmallDisk.mount(scratchDirectory(), DISK_MIB);
  const directory = join(disk.path, "cluster");
  mkdirSync(directory);
  if (state !== undefined) await unpackState(state, directory);
  const seats = seatsFrom9001(1, directory);
  await withServers({ executable, directory, flags: [...flags, ...HTTP_FLAGS], seats }, async (cluster) => {
    const server = cluster.server(1);
    await certify(server);
    server.start();
    await cluster.leader();
    await record(cluster, server, clientOf(cluster), disk);
  }).finally(() => disk.unmount());
}

/** Uses each feature once, and remembers the state that this creates. */
class User {
  limitedLock: string | undefined;
  private readonly chronicle = new Chronicle();
  private readonly leases: Lease[] = [];
  private readonly queue: string[] = [];
  private readonly replaced: ReplacedValue[] = [];
  private secretGrant!: SecretGrant;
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
      limitedLock: this.limitedLock,
      rights: await rightsOf(this.kv),
      settings: { ...SAVED_SETTINGS, ...LOGGED_SETTINGS },
      preferredLeaders: PREFERRED_LEADERS,
      replaced: this.replaced.filter(({ revision }) => revision >= oldest),
      secretGrant: this.secretGrant,
      hasGrantors: true,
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
    await this.joinQueue(name);
    await this.releaseLock();
    await this.kv.deleteRange({ prefix: "lock/", withoutLocks: true });
  }

  async createSecret(): Promise<void> {
    this.secretGrant = await grantWithSecret(this.kv);
    this.leases.push({ id: this.secretGrant.id, ttlMs: GRANT_TTL_MS, endsWithKeys: false, keys: [] });
  }

  /** Waits for a key to expire, so that a stamp names the expiry as its author. */
  async outliveKey(): Promise<void> {
    await this.kv.put("expired", "", { ttlMs: KV_LEASE_MIN_MS });
    await eventually(
      "the key expires",
      async () => (await this.kv.get("expired")) === undefined || undefined,
    );
  }

  /** Adds an entry to the queue of the lock `lock`, while a data key has the name that the entry would usually get. */
  private async joinQueue(name: string): Promise<void> {
    const { revision } = await this.kv.put("lock/data", name);
    const taken = placeOf(toBytes("lock"), revision + 2);
    await this.kv.put(taken, name);
    const place = await this.chronicle.lock(this.rpc, `${name}/s4`, "lock", KV_LEASE_MAX_MS);
    if (seriesOf(toBytes(place)) === 0) throw new Error(`the entry ${place} has not avoided a data key`);
    this.queue.push(place);
  }

  /** Leaves a lock entry in the history. */
  private async releaseLock(): Promise<void> {
    const lock = await this.kv.lock("released");
    const { modRevision: revision } = (await this.kv.get(lock.place))!;
    this.replaced.push({ key: toText(lock.place), revision, hadLease: true, wasLock: true });
    await lock.release();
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
  for await (const { kind, key, value, ...revisions } of kv.watch({ from: oldest + 1, withLocks: true })) {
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
