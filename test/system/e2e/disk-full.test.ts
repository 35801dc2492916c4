// test-limit-ms: 300000
// test-budget-s: 50
/**
 * When the disk is full, writes are refused with a clear status, reads go on, and the server recovers when
 * there is room. Nothing that was acknowledged is lost. The data directories lie on file systems with a limit.
 */
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type KvClient, KvRefusedError, KvUncertainError } from "../../../src/kv/index.ts";
import { eventually } from "../../support/eventually.ts";
import { enterNamespaces } from "../../support/namespaces.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { RealCluster } from "../../support/real-cluster.ts";
import type { RealServer } from "../../support/real-server.ts";
import { SmallDisk } from "../../support/small-disk.ts";

const lack = enterNamespaces();

const DISK_MIB = 200;
/** What somebody else leaves to a server. */
const LEFT_BYTES = 100 << 10;
/** More than the segments hold that a new server has made already. */
const BEYOND_SEGMENTS_MIB = 22;
const SIZES = [1 << 20, 1 << 16, 1 << 12, 1] as const;

/** Three servers that have room, each on a disk of its own. */
class SmallDiskCluster {
  readonly cluster: RealCluster;
  private readonly disks: ReadonlyMap<RealServer, SmallDisk>;

  static async start(flags: readonly string[]): Promise<SmallDiskCluster> {
    const cluster = await RealCluster.prepare({ directory: mkdtempSync(join(tmpdir(), "sundial-")), flags });
    const disks = cluster.servers.map(
      (server) => [server, SmallDisk.mount(server.dataDir, DISK_MIB)] as const,
    );
    for (const server of cluster.servers) server.start();
    await cluster.leader();
    return new SmallDiskCluster(cluster, new Map(disks));
  }

  private constructor(cluster: RealCluster, disks: ReadonlyMap<RealServer, SmallDisk>) {
    this.cluster = cluster;
    this.disks = disks;
  }

  diskOf(server: RealServer): SmallDisk {
    return this.disks.get(server)!;
  }

  async stop(): Promise<void> {
    for (const disk of this.disks.values()) disk.unmount();
    await this.cluster.stop();
  }
}

function testOnSmallDisks(
  name: string,
  body: (disks: SmallDiskCluster) => Promise<void>,
  flags: readonly string[] = [],
): void {
  testThatNeeds(lack, name, async () => {
    const disks = await SmallDiskCluster.start(flags);
    try {
      await body(disks);
    } catch (error) {
      throw disks.cluster.explained(error);
    } finally {
      await disks.stop();
    }
  });
}

/** What clients were told of the values that they put. */
class Puts {
  private readonly kv: KvClient;
  private readonly written = new Map<string, number>();
  /** A leader learns that the others are full only when it sends them something. */
  private readonly uncertain = new Map<string, number>();

  constructor(kv: KvClient) {
    this.kv = kv;
  }

  get writtenCount(): number {
    return this.written.size;
  }

  get uncertainCount(): number {
    return this.uncertain.size;
  }

  /** Puts values until one is refused, or so many are written. */
  async many(count: number, sizeBytes: number): Promise<KvRefusedError | undefined> {
    for (let i = 0; i < count; i++) {
      const key = `${sizeBytes}/${i}`;
      try {
        await this.kv.put(key, Buffer.alloc(sizeBytes, i));
        this.written.set(key, i);
      } catch (error) {
        if (error instanceof KvRefusedError) return error;
        if (!(error instanceof KvUncertainError)) throw error;
        this.uncertain.set(key, i);
      }
    }
    return undefined;
  }

  /** What was acknowledged is there; what is uncertain is there or not. */
  async check(): Promise<void> {
    for (const [key, byte] of this.written) assert.ok(await this.holds(key, byte), `${key} is lost`);
    for (const [key, byte] of this.uncertain) {
      if ((await this.kv.get(key)) !== undefined) assert.ok(await this.holds(key, byte), `${key} is wrong`);
    }
  }

  private async holds(key: string, byte: number): Promise<boolean> {
    const pair = await this.kv.get(key);
    return pair?.value.equals(Buffer.alloc(Number(key.split("/")[0]), byte)) === true;
  }
}

async function requireEqual(cluster: RealCluster): Promise<void> {
  const all = await cluster.settled();
  assert.is(new Set(all.map(({ header, status }) => `${header.revision} ${status.storeHash}`)).size, 1);
}

testOnSmallDisks(
  "the disk of a follower is full: the others go on, and it catches up when it has room",
  async (disks) => {
    const { cluster } = disks;
    const kv = cluster.client({ timeoutMs: 10_000 });
    const puts = new Puts(kv);
    await kv.put("before", "there was room");
    const follower = await cluster.follower();
    await disks.diskOf(follower).fill(LEFT_BYTES);
    assert.is(await puts.many(BEYOND_SEGMENTS_MIB, 1 << 20), undefined);
    await follower.line(
      /: the disk is full: writes are rejected once the reserve is used up, but reads still work$/,
    );
    const leader = await cluster.leader();
    await leader.line(
      new RegExp(`: refused by server ${follower.id}: the disk of server ${follower.id} is full$`),
    );
    assert.is((await cluster.kvClient("put", "key", "value")).stdout, "OK (replicated to 2 of 3 nodes)\n");
    assert.match(
      (await cluster.kvClient("status")).stdout,
      new RegExp(`^${follower.id} .* health: blocked; disk full: no writes$`, "m"),
    );
    const own = await cluster.kvClient(`--server=${follower.address}`, "get", "--serializable", "before");
    assert.is(own.stdout, "there was room\n");

    disks.diskOf(follower).makeRoom();
    await requireEqual(cluster);
    await follower.line(/: disk space is available again$/);
    await puts.check();
  },
);

testOnSmallDisks("the disk of the leader is full: another one leads, and no write fails", async (disks) => {
  const { cluster } = disks;
  const kv = cluster.client({ timeoutMs: 10_000 });
  const puts = new Puts(kv);
  const leader = await cluster.leader();
  await disks.diskOf(leader).fill(LEFT_BYTES);
  assert.is(await puts.many(BEYOND_SEGMENTS_MIB, 1 << 20), undefined);
  await leader.line(/: handing leadership over to server \d, because this server has run out of disk space$/);
  await eventually(
    "another server leads",
    async () => (await cluster.leader()).id !== leader.id || undefined,
  );
  disks.diskOf(leader).makeRoom();
  await requireEqual(cluster);
  await puts.check();
});

testOnSmallDisks(
  "all disks are full and have no reserve: writes are refused, reads go on, and all goes on when there is room",
  async (disks) => {
    const { cluster } = disks;
    const kv = cluster.client({ timeoutMs: 10_000 });
    const puts = new Puts(kv);
    await kv.put("before", "there was room");
    await cluster.settled();
    for (const server of cluster.servers) await disks.diskOf(server).fill(LEFT_BYTES);
    for (const sizeBytes of SIZES) {
      const refusal = await puts.many(1000, sizeBytes);
      assert.is(refusal?.code, "NO_SPACE", `values of ${sizeBytes} bytes`);
    }
    // A follower that refuses a batch may have room for one entry of it, and a resent write is uncertain.
    let notRefused = 0;
    const put = await eventually("kv_client is refused", async () => {
      const outcome = await cluster.kvClient("put", "key", "value");
      if (outcome.code === 4) return outcome;
      notRefused += 1;
      throw new Error(outcome.stdout + outcome.stderr);
    });
    assert.match(
      put.stderr,
      /^kv_client: localhost:\d+ refused: (the disk is full; nothing was written, but reads still work; free some space on the servers' disks, or raise their process limits \(ulimit -n, -f or -v\)|too few servers can store writes, because the disk of server \d is full; nothing was written, .*)\n$/,
    );
    await puts.check();
    // Who is full may lack what the other two committed, or hold an entry that nobody else has room for.
    const all = await Promise.all(cluster.servers.map((server) => server.status()));
    const revision = Math.max(...all.map(({ header }) => header.revision));
    const written = puts.writtenCount + 1;
    assert.ok(revision >= written && revision <= written + puts.uncertainCount + notRefused);

    // A server that is killed now finds no room when it starts, and must not need any.
    const killed = await cluster.follower();
    await killed.kill("SIGKILL");
    await disks.diskOf(killed).fill(0);
    killed.start();
    await killed.line(/following server/);
    // It may have had no room for what the others committed last, and then cannot say what is the latest.
    const own = await cluster.kvClient(`--server=${killed.address}`, "get", "--serializable", "before");
    assert.is(own.stdout, "there was room\n");

    for (const server of cluster.servers) disks.diskOf(server).makeRoom();
    await eventually("writes are taken again", async () => {
      const { code } = await cluster.kvClient("put", "key", "value");
      return code === 0 ? true : undefined;
    });
    await requireEqual(cluster);
    await puts.check();
  },
  ["--disk-reserve-mib=0"],
);

testOnSmallDisks(
  "a cluster that fills its disks in a burst can still lock, delete and compact, and a server that missed this catches up",
  async (disks) => {
    const { cluster } = disks;
    const kv = cluster.client({ timeoutMs: 60_000 });
    const value = Buffer.alloc(1_000_000, 1);
    let next = 0;
    let written = 0;
    const putUntilRefused = async () => {
      for (;;) {
        const error = await kv.put(`big/${next++}`, value).then(
          () => undefined,
          (reason) => reason,
        );
        if (error instanceof KvRefusedError) return error;
        if (error === undefined) written += 1;
        else if (!(error instanceof KvUncertainError)) throw error;
      }
    };
    await eventually(
      "only the reserve is left",
      async () => {
        const refusals = await Promise.all(Array.from({ length: 16 }, putUntilRefused));
        for (const { code } of refusals) assert.is(code, "NO_SPACE");
        const { stdout } = await cluster.kvClient("status");
        return (written > 140 && /reserved for deletes/.test(stdout)) || undefined;
      },
      120_000,
    );

    await eventually("a lock is granted", () => kv.withLock("cleanup", async () => true));
    const absent = await cluster.follower();
    await absent.kill("SIGTERM");
    assert.is((await cluster.kvClient("del", "--prefix", "big/")).code, 0);
    const { header } = await (await cluster.leader()).status();
    assert.is((await cluster.kvClient("compact", String(header.revision))).code, 0);
    // The absent server gets the compaction together with puts that need the space which it frees.
    await eventually("puts are accepted again", () => kv.put("small", "value"), 60_000);
    await putUntilRefused();
    absent.start();
    for (let i = 0; i < 50; i++)
      await eventually("the space is reused", () => kv.put(`new/${i}`, value), 60_000);
    await requireEqual(cluster);
  },
);

testOnSmallDisks("a new server on a full disk says so and ends with exit code 7", async (disks) => {
  const { cluster } = disks;
  const [server] = cluster.servers;
  // The other members would call the new server, which then refuses to start for that reason.
  await Promise.all(cluster.servers.map((member) => member.kill("SIGTERM")));
  await disks.diskOf(server!).fill(0);
  const late = cluster.variant(server!, { dataDir: join(server!.dataDir, "new"), flags: [] });
  late.start();
  const { code, stderr } = await late.ended();
  assert.is(code, 7, stderr);
  assert.match(stderr, /^server 1: .*: the disk is full; free some space \(ENOSPC\)\n$/);
});

test.run();
