import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_ALARM_BLOCKED, KV_ALARM_DISK_FULL } from "../../../src/kv/gen/kv.ts";
import { FakeCluster } from "../../support/fake-kv-server.ts";
import { runKvClient } from "../../support/run-kv-client.ts";

test("status prints a row a server, and one that is down has a row that says so", async () => {
  const cluster = new FakeCluster();
  await runKvClient(cluster, ["put", "k", "v"]);
  cluster.servers[2]!.isDown = true;
  const { exitCode, stdout } = await runKvClient(cluster, ["status"]);
  assert.is(exitCode, 0);
  assert.is(
    stdout,
    [
      "SERVER  ADDRESS  ROLE      TERM  REVISION  LOG  APPLIED  KEYS  SESSIONS   MEMORY  VERSION  SYNCED  RTT  NOTE",
      "1       s1:1     leader       3         1    5        5     1         1  10.2 MB  fake        3/5  -",
      "2       s2:1     follower     3         1    5        5     1         1  10.2 MB  fake        3/5  -",
      "-       s3:1     down         -         -    -        -     -         -        -  -             -  -    connection refused (ECONNREFUSED)",
      "",
    ].join("\n"),
  );
});

test("MEMORY leaves out mapped files, or is a dash if unknown, and the JSON field includes them", async () => {
  const cluster = new FakeCluster(2);
  cluster.servers[1]!.ownMemoryBytes = undefined;
  const [, current, unknown] = (await runKvClient(cluster, ["status"])).stdout.split("\n");
  assert.match(current!, / 10\.2 MB .* -$/);
  assert.is(unknown!.split(/ +/)[9], "-");
  const [json] = JSON.parse((await runKvClient(cluster, ["status", "-o", "json"])).stdout);
  assert.equal([json.memoryBytes, json.resources[0].used], [12_345_678, 10_200_000]);
});

test("status warns of a server that is near its memory limit, and --check still passes", async () => {
  const cluster = new FakeCluster(3);
  cluster.servers[1]!.ownMemoryBytes = 420 << 20;
  const { exitCode, stderr } = await runKvClient(cluster, ["status", "--check"], { isAlone: true });
  assert.is(exitCode, 0);
  assert.match(stderr, "server 2 is near the limit on the server's memory (420 MiB of 512 MiB); give");
});

test("status says of a server that is far behind that it gets a snapshot", async () => {
  const cluster = new FakeCluster(2);
  cluster.servers[1]!.alarms = 3;
  const { stdout } = await runKvClient(cluster, ["status"]);
  assert.match(
    stdout.split("\n")[2]!,
    "disk full: no writes once its reserve is used up; far behind: receiving a snapshot",
  );
});

test("status names servers of another cluster", async () => {
  const cluster = new FakeCluster(3);
  cluster.servers[0]!.cluster = 43;
  const { stdout } = await runKvClient(cluster, ["status"]);
  const [, first, ...others] = stdout.trimEnd().split("\n");
  assert.match(first!, /ANOTHER CLUSTER than that of server 2, 3$/);
  assert.not.match(others.join("\n"), "CLUSTER");
});

test("status warns of a full disk and of stores that differ at the same revision", async () => {
  const cluster = new FakeCluster(2);
  cluster.servers[0]!.alarms = 1;
  cluster.servers[1]!.storeHash = 78;
  const { stdout } = await runKvClient(cluster, ["status"]);
  const [, first, second] = stdout.split("\n");
  assert.match(first!, "disk full: no writes");
  assert.match(second!, "STORE DIFFERS from server 1: one of them is damaged");
});

test("status exits 3 when no server answers, and when no server knows of a leader", async () => {
  const cluster = new FakeCluster(2);
  for (const server of cluster.servers) server.leader = 0;
  const leaderless = await runKvClient(cluster, ["status"]);
  assert.is(leaderless.exitCode, 3);
  assert.match(leaderless.stdout, "knows no leader");
  assert.match(leaderless.stderr, "The cluster has no leader");
  for (const server of cluster.servers) server.isDown = true;
  const down = await runKvClient(cluster, ["status"]);
  assert.is(down.exitCode, 3);
  assert.match(down.stdout, /-\s+s2:1\s+down/);
  assert.is(down.stderr, "kv_client: none of the servers answers\n");
});

test("status connects once more to a server whose first connection timed out", async () => {
  const cluster = new FakeCluster(2);
  cluster.servers[0]!.connectTimeouts = 1;
  cluster.servers[1]!.connectTimeouts = 100;
  const { exitCode, stdout } = await runKvClient(cluster, ["status"]);
  assert.is(exitCode, 0);
  assert.match(stdout, /s1:1\s+leader/);
  assert.match(stdout, /s2:1\s+down/);
});

test("status --output json is an array with all that the servers say", async () => {
  const cluster = new FakeCluster(2);
  cluster.servers[1]!.isDown = true;
  const { stdout } = await runKvClient(cluster, ["status", "--output", "json"]);
  const [up, down] = JSON.parse(stdout);
  assert.is(up.address, "s1:1");
  assert.is(up.up, true);
  assert.is(up.role, "leader");
  assert.is(up.server, 1);
  assert.is(up.cluster, 42);
  assert.is(up.members.length, 3);
  assert.equal(down, { address: "s2:1", up: false, reason: "connection refused (ECONNREFUSED)" });
});

test("status says of servers that have not formed their cluster that this is so", async () => {
  const cluster = new FakeCluster(2);
  for (const server of cluster.servers) {
    server.leader = 0;
    server.cluster = 0;
  }
  const { exitCode, stdout, stderr } = await runKvClient(cluster, ["status"]);
  assert.is(exitCode, 3);
  assert.match(stdout, "not an active cluster member yet");
  assert.match(stderr, /not formed yet.*--peers/);
});

test("status without --server looks at all members, and ends with what they come to", async () => {
  const cluster = new FakeCluster(4);
  cluster.servers[3]!.leader = 1;
  const healthy = await runKvClient(cluster, ["status"], { isAlone: true });
  assert.is(healthy.exitCode, 0);
  assert.is(
    healthy.stdout,
    [
      "SERVER  ADDRESS         ROLE      TERM  REVISION  LOG  APPLIED  KEYS  SESSIONS   MEMORY  VERSION  SYNCED  RTT  NOTE",
      "1       localhost:9001  leader       3         0    4        4     0         0  10.2 MB  fake        3/4  -",
      "2       localhost:9002  follower     3         0    4        4     0         0  10.2 MB  fake        3/4  -",
      "3       localhost:9003  follower     3         0    4        4     0         0  10.2 MB  fake        3/4  -",
      "4       localhost:9004  follower     3         0    4        4     0         0  10.2 MB  fake        3/4  -",
      "The history reaches back 0s.",
      "Healthy: server 1 leads, all 4 servers answer, and 1 may fail without harm.",
      "",
    ].join("\n"),
  );
  cluster.servers[3]!.isDown = true;
  const { exitCode, stdout } = await runKvClient(cluster, ["status"], { isAlone: true });
  assert.is(exitCode, 0);
  assert.match(stdout, /^4\s+localhost:9004\s+down(\s+-){10}\s+connection refused/m);
  assert.match(
    stdout,
    /\nServer 4 \(localhost:9004\) does not answer: connection refused \(ECONNREFUSED\); start it again, or .*\.\n$/,
  );
});

test("status says that writes are rejected if the leader is blocked and the others are short of space", async () => {
  const cluster = new FakeCluster(3);
  for (const server of cluster.servers) server.alarms = KV_ALARM_DISK_FULL;
  cluster.servers[cluster.servers[0]!.leader - 1]!.alarms |= KV_ALARM_BLOCKED;
  const { stderr } = await runKvClient(cluster, ["status", "--check"], { isAlone: true });
  assert.match(stderr, "Writes are being rejected");
  assert.not.match(stderr, "start any server");
});

test("status --check is one line, and fails when anything is wrong", async () => {
  const cluster = new FakeCluster(3);
  const healthy = await runKvClient(cluster, ["status", "--check"], { isAlone: true });
  assert.equal([healthy.exitCode, healthy.stdout.split("\n").length], [0, 2]);
  assert.match(healthy.stdout, /^Healthy: /);
  cluster.servers[1]!.alarms = 1;
  cluster.servers[2]!.isDown = true;
  const wrong = await runKvClient(cluster, ["status", "--check"], { isAlone: true });
  assert.equal([wrong.exitCode, wrong.stdout], [1, ""]);
  assert.is(
    wrong.stderr,
    "kv_client: Writes can fail at any moment, because too few voters have room for them; repair the disk of server 2 (full), or start any server that is down (and 2 other problems).\n",
  );
  cluster.servers[1]!.alarms |= KV_ALARM_BLOCKED;
  const blocked = await runKvClient(cluster, ["status", "--check"], { isAlone: true });
  assert.match(blocked.stderr, "No write can succeed, because too few voters can store it;");
  for (const server of cluster.servers) server.leader = 0;
  const leaderless = await runKvClient(cluster, ["status", "--check"], { isAlone: true });
  assert.is(leaderless.exitCode, 3);
  assert.match(leaderless.stderr, "The cluster has no leader, although enough servers are running");
});

test("status --watch shows it again until the user has enough, on a terminal in the same place", async () => {
  const cluster = new FakeCluster(3);
  let enough = (): void => {};
  const { exitCode, stdout } = await runKvClient(cluster, ["status", "--watch"], {
    isAlone: true,
    isTerminal: true,
    onOutput: (text) => text.includes("Healthy: ") && enough(),
    interrupt: new Promise((resolve) => {
      enough = resolve;
    }),
  });
  assert.is(exitCode, 0);
  assert.ok(stdout.startsWith("\x1b[H\x1b[JSERVER"));
  assert.match(stdout, "Healthy: ");
});

const STOPS_RESPONDING = { kind: "hang-up", isApplied: false } as const;

test("status reports a server that stops during the survey as down", async () => {
  const cluster = new FakeCluster();
  const first = cluster.servers[0]!;
  first.faultOf.set("KV_MEMBERS", STOPS_RESPONDING);
  first.onStatus = () => {
    if (first.calls.includes("KV_MEMBERS")) throw new Error("the server has stopped");
  };
  const { exitCode, stdout } = await runKvClient(cluster, ["status"]);
  assert.is(exitCode, 0);
  assert.match(stdout, /s1:1\s+down/);
  assert.match(stdout, /s2:1\s+follower/);
});

test("status --watch continues after a refresh without a member list", async () => {
  const cluster = new FakeCluster(1);
  const { faultOf } = cluster.servers[0]!;
  faultOf.set("KV_MEMBERS", STOPS_RESPONDING);
  let enough = (): void => {};
  const { exitCode, stdout } = await runKvClient(cluster, ["status", "--watch"], {
    onOutput: (text) => {
      faultOf.clear();
      if (text.includes("Healthy: ")) enough();
    },
    interrupt: new Promise((resolve) => {
      enough = resolve;
    }),
  });
  assert.is(exitCode, 0);
  assert.match(stdout, /^The member list is unavailable: .*Healthy: /s);
});

test("status with --timeout also connects a second time", async () => {
  const cluster = new FakeCluster(1);
  cluster.servers[0]!.connectTimeouts = 1;
  assert.is((await runKvClient(cluster, ["status", "--timeout=30s"])).exitCode, 0);
});

/** Runs `status --watch` on a terminal until its first refresh, and returns the output. */
async function firstRefresh(cluster: FakeCluster, ...flags: readonly string[]): Promise<string> {
  let enough = (): void => {};
  const { exitCode, stdout } = await runKvClient(cluster, ["status", "--watch", ...flags], {
    isAlone: true,
    isTerminal: true,
    onOutput: () => enough(),
    interrupt: new Promise((resolve) => {
      enough = resolve;
    }),
  });
  assert.is(exitCode, 0);
  return stdout;
}

test("status --check and --watch print only JSON with --output json", async () => {
  const cluster = new FakeCluster(3);
  const run = (...flags: readonly string[]) =>
    runKvClient(cluster, ["status", "-o", "json", ...flags], { isAlone: true });
  assert.equal(JSON.parse(await firstRefresh(cluster, "-o", "json")), JSON.parse((await run()).stdout));
  const healthy = await run("--check");
  assert.is(healthy.exitCode, 0);
  assert.is(JSON.parse(healthy.stdout).status, "OK");
  assert.match(JSON.parse(healthy.stdout).message, /^Healthy: /);
  assert.is(await firstRefresh(cluster, "--check", "-o", "json"), healthy.stdout);
  cluster.servers[2]!.isDown = true;
  const wrong = await run("--check");
  assert.equal([wrong.exitCode, wrong.stdout, JSON.parse(wrong.stderr).status], [1, "", "NO"]);
  assert.is(await firstRefresh(cluster, "--check", "-o", "json"), wrong.stderr);
  for (const server of cluster.servers) server.leader = 0;
  assert.is(JSON.parse(await firstRefresh(cluster, "--check", "-o", "json")).status, "UNAVAILABLE");
});

test("status --watch --check shows only the summary", async () => {
  const text = await firstRefresh(new FakeCluster(3), "--check");
  assert.is(
    text,
    "\x1b[H\x1b[JHealthy: server 1 leads, all 3 servers answer, and 1 may fail without harm.\n",
  );
});

test.run();
