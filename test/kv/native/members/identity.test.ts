/** Who a data directory belongs to, through crashes and damage (checklist 8, 22, 23). */
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  foundingCluster,
  withChangedMember,
  withoutMember,
} from "../../../../src/kv/native/members/cluster.ts";
import {
  type DirectoryIdentity,
  loadIdentity,
  saveIdentity,
} from "../../../../src/kv/native/members/identity.ts";
import { KvServerError } from "../../../../src/kv/platform/server-error.ts";
import { seededRandom } from "../../../support/seeded-random.ts";
import { SimulatedDisk } from "../../../support/simulated/disk.ts";
import { randomPort } from "../../../support/simulated/server.ts";

const MEMBERS = [
  { server: 1, incarnation: 11, address: "a:1" },
  { server: 2, incarnation: 0, address: "b:2" },
];
const CLUSTER = foundingCluster(77, MEMBERS);

const OLD: DirectoryIdentity = { server: 1, incarnation: 11, address: "a:1", cluster: null };
const NEW: DirectoryIdentity = { ...OLD, cluster: CLUSTER };

function diskOf(seed: number = 1): SimulatedDisk {
  return new SimulatedDisk({ random: seededRandom(seed), path: "/data" });
}

function load(disk: SimulatedDisk, server: number = 1, address: string = "a:1"): Promise<DirectoryIdentity> {
  return loadIdentity(disk.mount(), randomPort(seededRandom(5)), server, address);
}

async function refusal(promise: Promise<unknown>): Promise<string> {
  try {
    await promise;
  } catch (error) {
    assert.instance(error, KvServerError);
    return `${(error as KvServerError).code}: ${(error as KvServerError).message}`;
  }
  throw new Error("it was not refused");
}

test("a new directory gets an incarnation, drawn once and for all", async () => {
  const disk = diskOf();
  const first = await load(disk);
  assert.is(first.server, 1);
  assert.is(first.cluster, null);
  assert.ok(first.incarnation > 0);
  disk.losePower();
  const again = await loadIdentity(disk.mount(), randomPort(seededRandom(6)), 1, "a:1");
  assert.equal(again, first);
  const other = await loadIdentity(diskOf().mount(), randomPort(seededRandom(6)), 1, "a:1");
  assert.is.not(other.incarnation, first.incarnation);
});

test("what was saved is loaded", async () => {
  const disk = diskOf();
  await saveIdentity(disk.mount(), NEW);
  assert.equal(await load(disk), NEW);
});

test("a flipped bit anywhere in the file is found, and no other identity made of it", async () => {
  const disk = diskOf();
  await saveIdentity(disk.mount(), NEW);
  const content = disk.contentOf("identity.json");
  for (let bit = 0; bit < content.length * 8; bit++) {
    const damaged = Buffer.from(content);
    damaged[bit >> 3]! ^= 1 << (bit & 7);
    disk.overwrite("identity.json", damaged);
    // White space means nothing, and a letter that becomes another sort of it does no harm.
    const outcome = await load(disk).catch((error: unknown) => error);
    if (outcome instanceof KvServerError) assert.is(outcome.code, "DAMAGED");
    else assert.equal(outcome, NEW, `bit ${bit}`);
  }
});

test("a directory of another server is refused", async () => {
  const disk = diskOf();
  await saveIdentity(disk.mount(), OLD);
  assert.is(
    await refusal(load(disk, 2)),
    "USAGE: /data belongs to server 1; start it with --id=1 or give --id=2 a --data-dir of its own",
  );
});

test("before there is a cluster the address may change; afterwards it is what the cluster says (checklist 23)", async () => {
  const disk = diskOf();
  await saveIdentity(disk.mount(), OLD);
  assert.equal(await load(disk, 1, "a:9"), { ...OLD, address: "a:9" });
  assert.equal(await load(disk, 1, "a:9"), { ...OLD, address: "a:9" });
  await saveIdentity(disk.mount(), NEW);
  assert.equal(await load(disk, 1, "a:9"), NEW);
  const moved = { ...CLUSTER, index: 7, ...withChangedMember(CLUSTER, 1, { address: "a:9" }) };
  await saveIdentity(disk.mount(), { ...NEW, cluster: moved });
  assert.equal(await load(disk, 1, "a:1"), { ...NEW, address: "a:9", cluster: moved });
});

test("a server that was removed does not start again", async () => {
  const disk = diskOf();
  const cluster = { ...CLUSTER, index: 7, ...withoutMember(CLUSTER, 1) };
  await saveIdentity(disk.mount(), { ...NEW, cluster });
  assert.is(
    await refusal(load(disk)),
    "REMOVED: this server was removed from its cluster; its data directory is no longer needed and can be deleted",
  );
});

/** How many operations of the disk it takes to save an identity over an older one. */
async function operationsOfSave(): Promise<number> {
  const disk = diskOf();
  await saveIdentity(disk.mount(), OLD);
  const before = disk.operations;
  await saveIdentity(disk.mount(), NEW);
  return disk.operations - before;
}

test("a crash at any step of saving leaves the old identity or the new one, and a directory that can be saved to", async () => {
  const steps = await operationsOfSave();
  const found = new Set<string>();
  for (let step = 1; step <= steps; step++) {
    for (let seed = 1; seed <= 12; seed++) {
      const disk = diskOf(seed);
      await saveIdentity(disk.mount(), OLD);
      const lost = new Promise<void>((resolve) => {
        disk.onPowerLost = resolve;
      });
      disk.losePowerAt = disk.operations + step;
      // The process ends with the power, and its promise with it.
      void saveIdentity(disk.mount(), NEW);
      await lost;
      const identity = await load(disk);
      assert.ok(
        [OLD, NEW].some((one) => JSON.stringify(one) === JSON.stringify(identity)),
        `step ${step}`,
      );
      found.add(identity.cluster === null ? "old" : "new");
      await saveIdentity(disk.mount(), NEW);
      assert.equal(await load(disk), NEW);
    }
  }
  assert.equal([...found].sort(), ["new", "old"]);
});

test("a process that is killed at any step of saving leaves the old identity or the new one", async () => {
  const steps = await operationsOfSave();
  for (let step = 1; step <= steps; step++) {
    const disk = diskOf();
    await saveIdentity(disk.mount(), OLD);
    const mount = disk.mount();
    const until = disk.operations + step;
    void saveIdentity(mount, NEW);
    while (disk.operations < until) await Promise.resolve();
    disk.endProcess();
    const identity = await load(disk);
    assert.ok(identity.cluster === null || identity.cluster.id === 77);
    await saveIdentity(disk.mount(), NEW);
    assert.equal(await load(disk), NEW);
  }
});

test("what was saved survives a power failure right afterwards", async () => {
  for (let seed = 1; seed <= 20; seed++) {
    const disk = diskOf(seed);
    await saveIdentity(disk.mount(), NEW);
    disk.losePower();
    assert.equal(await load(disk), NEW);
  }
});

test("no room for the new one: the old one stays, and saving works when there is room", async () => {
  const disk = diskOf();
  await saveIdentity(disk.mount(), OLD);
  disk.capacityBytes = disk.usedBytes;
  let thrown: unknown;
  await saveIdentity(disk.mount(), NEW).catch((error: unknown) => {
    thrown = error;
  });
  assert.match(String(thrown), /ENOSPC/);
  assert.equal(await load(disk), OLD);
  disk.capacityBytes = Number.POSITIVE_INFINITY;
  await saveIdentity(disk.mount(), NEW);
  assert.equal(await load(disk), NEW);
});

test("a damaged file is refused, with what to do: a new identity would be another server", async () => {
  const good = JSON.stringify({ format: 2, ...NEW, checksum: 1 });
  const damaged = ["", "{", "null", "[]", "7", good, good.slice(0, -20)];
  for (const text of damaged) {
    const disk = diskOf();
    disk.overwrite("identity.json", Buffer.from(text));
    assert.is(
      await refusal(load(disk)),
      "DAMAGED: /data/identity.json is damaged: restore the data directory from a copy made after this server last ran. If there is no such copy, replace the server (kv_client member remove, then member add), or restore a single-server cluster from a backup (--restore)",
      String(text),
    );
    assert.is(disk.contentOf("identity.json").toString(), text, "it is left as it is");
  }
});

test.run();
