/** `kv_client member` and `move-leader`: what they print, and how they end. */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvStatus } from "../../../src/kv/gen/kv.ts";
import { answering, FakeCluster } from "../../support/fake-kv-server.ts";
import { runKvClient } from "../../support/run-kv-client.ts";
import { withStoppedTime } from "../../support/stopped-time.ts";
import { turns } from "../../support/until.ts";

test("member add prints the command that starts the new server; again, it prints the same", async () => {
  const cluster = new FakeCluster();
  for (let i = 0; i < 2; i++) {
    const { exitCode, stdout, stderr } = await runKvClient(cluster, ["member", "add", "localhost:9004"]);
    assert.is(exitCode, 0);
    assert.match(stderr, "with --id=auto needs no new flags");
    assert.is(
      stdout,
      [
        "OK server 4 is added. Start it with:",
        "",
        "  kv_server --id=4 --port=9004 --join=localhost:9001,localhost:9002,localhost:9003",
        "",
        "It votes as soon as it has caught up, which kv_client member list shows.",
        "",
      ].join("\n"),
    );
  }
});

test("a server on another machine is told to listen there; a learner, how it gets a vote", async () => {
  const cluster = new FakeCluster(1);
  const { stdout, stderr } = await runKvClient(cluster, ["member", "add", "--learner", "db4:9001"]);
  assert.match(stderr, /cannot reach server 1 at localhost:9001.*member update 1/);
  assert.match(stdout, "  kv_server --id=2 --host=db4 --insecure --port=9001 --join=localhost:9001\n");
  assert.match(stdout, "It is a learner; kv_client member promote 2 makes it vote.");
  const promoted = await runKvClient(cluster, ["member", "promote", "2"]);
  assert.is(promoted.stdout, "OK server 2 will vote as soon as it has caught up\n");
  assert.is((await runKvClient(cluster, ["member", "promote", "1"])).stdout, "OK server 1 votes\n");
});

test("member list is a table of who takes part, who leads, and how far each is", async () => {
  const cluster = new FakeCluster();
  await runKvClient(cluster, ["member", "add", "localhost:9004"]);
  cluster.membership.gone.add(2).add(4);
  const { stdout } = await runKvClient(cluster, ["member", "list"]);
  assert.is(
    stdout,
    [
      "SERVER  ADDRESS         ROLE     LOG  NOTE",
      "     1  localhost:9001  leader     9",
      "     2  localhost:9002  voter      -  cannot be reached",
      "     3  localhost:9003  voter      9",
      "     4  localhost:9004  joining    -  cannot be reached: not started?",
      "",
    ].join("\n"),
  );
  const json = JSON.parse((await runKvClient(cluster, ["member", "list", "--output", "json"])).stdout);
  assert.equal(json[3], {
    server: 4,
    address: "localhost:9004",
    standing: "joining",
    reachable: false,
    matchIndex: 0,
    leads: false,
    lastIndex: 9,
  });
});

/** Three voters, and server 4, which has none of the log yet. */
async function clusterWithNewcomer(): Promise<FakeCluster> {
  const cluster = new FakeCluster(4);
  cluster.membership.configuration = new FakeCluster(3).membership.configuration;
  await runKvClient(cluster, ["member", "add", "localhost:9004"]);
  return cluster;
}

test("member list says how much of a snapshot a member has received", async () => {
  const cluster = await clusterWithNewcomer();
  const list = async (...flags: string[]) =>
    (await runKvClient(cluster, ["member", "list", ...flags])).stdout;
  assert.match(await list(), /joining +- {2}9 entries behind\n$/);
  cluster.servers[3]!.metrics = () => ({
    header: { cluster: 42, server: 4, term: 3, revision: 0 },
    metrics: [{ name: "sundial_snapshot_received_ratio", labels: "", value: 0.57 }],
  });
  assert.match(await list(), /joining +- {2}receiving a snapshot, 57 %\n$/);
  const json = JSON.parse(await list("--output=json"));
  assert.equal([json[2].snapshotPercent, json[3].snapshotPercent], [undefined, 57]);
});

test("member list does not wait for a member that is unreachable, hangs or is down", async () => {
  const cluster = await clusterWithNewcomer();
  const newcomer = cluster.servers[3]!;
  const list = () => runKvClient(cluster, ["member", "list", "--server=s1:1", "--timeout=60s"]);
  cluster.membership.gone.add(4);
  await list();
  assert.equal(
    cluster.servers.slice(1).map(({ connections }) => connections),
    [0, 0, 0],
  );
  cluster.membership.gone.clear();
  newcomer.metrics = () => new Promise(() => {});
  for (const isDown of [false, true]) {
    newcomer.isDown = isDown;
    await withStoppedTime(async (pass) => {
      let isDone = false;
      const listing = list().finally(() => {
        isDone = true;
      });
      for (let elapsedMs = 0; !isDone; elapsedMs += 10) {
        assert.ok(elapsedMs < 5_000, "the command is still waiting after 5 s of simulated time");
        await turns();
        pass(10);
      }
      const { exitCode, stdout, stderr } = await listing;
      assert.equal([exitCode, stderr], [0, ""]);
      assert.match(stdout, "9 entries behind");
    });
  }
});

test("member remove and update say what happens to the server", async () => {
  const cluster = new FakeCluster();
  const moved = await runKvClient(cluster, ["member", "update", "3", "localhost:9013"]);
  assert.match(moved.stdout, /^OK server 3 is expected at localhost:9013\./);
  assert.match(moved.stdout, "  kv_server --id=3 --port=9013 --join=");
  const removed = await runKvClient(cluster, ["member", "remove", "3", "--output", "json"]);
  const { status, server, members } = JSON.parse(removed.stdout);
  assert.equal([status, server, members.length], ["OK", 3, 2]);
});

test("member update warns if the quorum depends on the server that moves", async () => {
  const update = ["member", "update", "2", "localhost:9012"];
  const ofTwo = await runKvClient(new FakeCluster(2), update);
  assert.match(ofTwo.stderr, /no quorum without server 2.*check localhost:9012 before you stop/);
  for (const size of [1, 3]) {
    const { stderr } = await runKvClient(new FakeCluster(size), ["member", "update", "1", "localhost:9011"]);
    assert.is(stderr, "");
  }
});

test("what cannot be done ends with 1 for a server that is no member, else with 4, and the server's words", async () => {
  const cluster = new FakeCluster();
  const unknown = await runKvClient(cluster, ["member", "remove", "9"]);
  assert.is(unknown.exitCode, 1);
  assert.match(unknown.stderr, /server 9 does not exist; the members are 1, 2, 3\n$/);
  cluster.membership.gone.add(3);
  const unsafe = await runKvClient(cluster, ["member", "remove", "2"]);
  assert.is(unsafe.exitCode, 4);
  assert.match(unsafe.stderr, /no quorum/);
});

test("a change of which nobody knows what became: exit code 3, and what to do", async () => {
  const cluster = new FakeCluster(1);
  cluster.servers[0]!.faultOf.set("KV_CHANGE_MEMBERS_SINCE", answering(KvStatus.KV_UNCERTAIN));
  const { exitCode, stderr } = await runKvClient(cluster, ["--timeout=200ms", "member", "remove", "1"]);
  assert.is(exitCode, 3);
  assert.match(stderr, /it may or may not have been done; kv_client --server=\S+ member list shows that/);
});

test("move-leader says who leads then", async () => {
  const cluster = new FakeCluster();
  assert.is((await runKvClient(cluster, ["move-leader", "3"])).stdout, "OK server 3 leads\n");
  assert.is((await runKvClient(cluster, ["move-leader"])).stdout, "OK server 2 leads\n");
  cluster.membership.gone.add(1);
  assert.is((await runKvClient(cluster, ["move-leader", "1"])).exitCode, 4);
});

test("command lines that make no sense end with 2, by the full name of the command", async () => {
  const cluster = new FakeCluster();
  for (const args of [
    ["member"],
    ["member", "add"],
    ["member", "add", "x"],
    ["member", "remove", "0"],
    ["move-leader", "a"],
  ]) {
    const { exitCode, stderr } = await runKvClient(cluster, args);
    assert.is(exitCode, 2, args.join(" "));
    if (args.length > 1) assert.match(stderr, /\(see kv_client (member \w+|move-leader) --help\)/);
  }
});

test.run();
