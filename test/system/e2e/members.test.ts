// test-budget-s: 40
/** Servers that are added, replaced, moved and removed, by the commands of docs/operations/cluster.md alone. */
// test-limit-ms: 300000

import { rmSync } from "node:fs";
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { Outcome } from "../../support/child-programs.ts";
import { freePorts } from "../../support/free-ports.ts";
import { insistOnTransfer } from "../../support/move-leader.ts";
import { type RealCluster, withCluster } from "../../support/real-cluster.ts";
import { RealServer } from "../../support/real-server.ts";
import { SteadyWriters } from "../../support/steady-writers.ts";
import { variants } from "../../support/variants.ts";

const EXIT = { DISAGREEMENT: 4, REMOVED: 9 } as const;

/** Runs a command that must do what it is told. */
async function done(cluster: RealCluster, ...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await cluster.kvClient(...args);
  assert.is(code, 0, `kv_client ${args.join(" ")}: ${stdout}${stderr}`);
  return stdout;
}

function lastLine({ stderr }: Outcome): string {
  return stderr.trimEnd().split("\n").at(-1)!;
}

test("3 to 5 to 3 servers, with every original one replaced, and no call fails meanwhile", () =>
  withCluster({}, async (cluster) => {
    const originals = [...cluster.servers];
    const ports = await freePorts(3);
    // They know where all servers will ever be, as one would tell them.
    const servers = [...cluster.addresses, ...ports.map((port) => `localhost:${port}`)];
    const writers = new SteadyWriters(cluster.client({ servers }), 4);
    const [four, five] = [await cluster.add(ports[0]), await cluster.add(ports[1])];
    await cluster.voting(...originals, four, five);
    const six = await cluster.add(ports[2]);
    for (const original of originals) {
      await done(cluster, "member", "remove", `${original.id}`);
      assert.is((await original.ended()).code, EXIT.REMOVED);
    }
    await cluster.voting(four, five, six);
    await writers.stop();
    assert.ok(writers.calls > 50, `only ${writers.calls} writes`);
    const [first, ...others] = await cluster.settled();
    for (const { status } of others) assert.is(status.storeHash, first!.status.storeHash);
    originals[0]!.start();
    const again = await originals[0]!.ended();
    assert.is(again.code, EXIT.REMOVED);
    assert.match(lastLine(again), /this server was removed from its cluster/);
  }));

test("a dead server, and one that lost its disk, are replaced at the same address under new ids", () =>
  withCluster({}, async (cluster) => {
    await done(cluster, "put", "key", "value");
    const lost = await cluster.follower();
    await lost.kill("SIGKILL");
    rmSync(lost.dataDir, { recursive: true });
    await done(cluster, "member", "remove", `${lost.id}`);
    const replacement = await cluster.add(lost.port);
    assert.is(replacement.id, 4);
    await cluster.voting(...cluster.running);
    // The same command starts it again.
    await replacement.kill("SIGTERM");
    replacement.start();
    await replacement.line(/back in the cluster/);
    const other = cluster.servers.find((server) => server !== lost && server !== replacement)!;
    await cluster.settled();
    await other.kill("SIGKILL");
    assert.is(await done(cluster, `--server=${replacement.address}`, "get", "key"), "value\n");
  }));

/**
 * Moves a server to another port as docs/operations/cluster.md says. Only another server is asked for it, so its answer
 * must arrive.
 */
async function move(cluster: RealCluster, server: RealServer): Promise<RealServer> {
  const [port] = (await freePorts(1)) as [number];
  const other = cluster.others(server)[0]!;
  const change = ["member", "update", `${server.id}`, `localhost:${port}`];
  const printed = await done(cluster, `--server=${other.address}`, ...change);
  assert.match(printed, `kv_server --id=${server.id} --port=${port} --join=`);
  await server.line(new RegExp(`has changed to localhost:${port};`));
  await server.kill("SIGTERM");
  const moved = cluster.variant(server, { port, flags: [/--join=\S+/.exec(printed)![0]] });
  moved.start();
  await moved.line(/elected leader|following server/);
  return moved;
}

test("a server moves to another address with its data", () =>
  withCluster({}, async (cluster) => {
    await done(cluster, "put", "key", "value");
    const moved = await move(cluster, await cluster.follower());
    await cluster.voting(...cluster.servers);
    assert.is(await done(cluster, `--server=${moved.address}`, "get", "key"), "value\n");
  }));

for (const role of variants(["leader", "follower"]))
  test(`of two servers the ${role} moves`, () =>
    withCluster({ size: 2 }, async (cluster) => {
      await done(cluster, "put", "key", "value");
      const moved = await move(cluster, await cluster[role]());
      assert.is(await done(cluster, `--server=${moved.address}`, "get", "key"), "value\n");
      assert.match(await done(cluster, `--server=${moved.address}`, "put", "key", "new"), "OK");
    }));

test("of two servers, a mistyped address is corrected while the server still runs", () =>
  withCluster({ size: 2 }, async (cluster) => {
    const server = await cluster.follower();
    const [mistyped] = (await freePorts(1)) as [number];
    await done(cluster, "member", "update", `${server.id}`, `localhost:${mistyped}`);
    await done(cluster, `--server=${server.address}`, "member", "update", `${server.id}`, server.address);
    await cluster.voting(...cluster.servers);
  }));

test("a server that was down when the others were told of its new address hears of it from them", () =>
  withCluster({}, async (cluster) => {
    const before = await cluster.follower();
    const [port] = (await freePorts(1)) as [number];
    await before.kill("SIGKILL");
    const moved = cluster.variant(before, { port });
    moved.start();
    const early = await moved.ended();
    assert.is(early.code, EXIT.DISAGREEMENT);
    assert.match(lastLine(early), `member update ${before.id} localhost:${port}"`);
    await done(cluster, "member", "update", `${before.id}`, `localhost:${port}`);
    moved.start();
    await moved.line(/following server/);
  }));

test("leadership is moved to the server that is named", () =>
  withCluster({}, async (cluster) => {
    const target = await cluster.follower();
    const printed = await insistOnTransfer(() => done(cluster, "move-leader", `${target.id}`));
    assert.is(printed, `OK server ${target.id} leads\n`);
    assert.is(await cluster.leader(), target);
    const table = await done(cluster, "member", "list");
    assert.match(table, new RegExp(`^ +${target.id}  ${target.address} +leader`, "m"));
  }));

test("--join: a server that was not added, or whose data are of another cluster, is told what to do", () =>
  withCluster({}, async (cluster) => {
    const [port] = (await freePorts(1)) as [number];
    const join = `--join=${cluster.addresses.join()}`;
    const dataDir = `${cluster.directory}/stranger`;
    const stranger = new RealServer({ id: 9, port, dataDir, flags: [join] });
    stranger.start();
    const end = await stranger.ended();
    assert.is(end.code, EXIT.DISAGREEMENT);
    assert.match(lastLine(end), `member add localhost:${port}" adds this server`);
    const alone = new RealServer({ id: 9, port, dataDir, flags: [] });
    alone.start();
    await alone.line(/elected leader/);
    await alone.kill("SIGTERM");
    stranger.start();
    const other = await stranger.ended();
    assert.is(other.code, EXIT.DISAGREEMENT);
    assert.match(
      lastLine(other),
      /belongs to another cluster than this data directory; choose another --data-dir/,
    );
    await cluster.settled();
  }));

test.run();
