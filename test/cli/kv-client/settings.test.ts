import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvStatus } from "../../../src/kv/gen/kv.ts";
import { answering, FakeCluster } from "../../support/fake-kv-server.ts";
import { runKvClient } from "../../support/run-kv-client.ts";

const GIB = 2 ** 30;

/** Returns the limits that the server receives, by the numbers of their settings, or else the error message. */
async function set(...words: readonly string[]): Promise<Record<number, number> | string> {
  const cluster = new FakeCluster(1);
  const server = cluster.servers[0]!;
  const { changeSettings } = server;
  const limits: Record<number, number> = {};
  server.changeSettings = (args) => {
    for (const { name, limit } of args.changes) limits[name] = limit;
    return changeSettings(args);
  };
  const { exitCode, stderr } = await runKvClient(cluster, ["settings", ...words]);
  assert.is(exitCode, stderr === "" ? 0 : 2);
  if (stderr !== "") assert.equal(server.calls, []);
  return stderr === "" ? limits : stderr;
}

/** Returns a cluster with one key, which was overwritten two seconds ago. */
async function usedCluster(): Promise<FakeCluster> {
  const cluster = new FakeCluster(1);
  for (const bytes of [1000, 4000]) await runKvClient(cluster, ["put", "k", "v".repeat(bytes)]);
  cluster.store.advance(2_000);
  return cluster;
}

test("settings prints each limit, with what is used of it, and changes those that are named", async () => {
  const cluster = await usedCluster();
  const before = await runKvClient(cluster, ["settings"]);
  assert.equal(before.stdout.split("\n"), [
    "SETTING          LIMIT      USED  NOTE",
    "history-size     1 GiB  1.02 KiB  default",
    "history-age       none        2s  default",
    "history-changes   none         1  default",
    "quota            8 GiB  3.95 KiB  default",
    "",
  ]);
  const after = await runKvClient(cluster, ["settings", "history-size=2GiB", "history-age=36h"]);
  assert.equal(after.stdout.split("\n").slice(1, 4), [
    "history-size      2 GiB  1.02 KiB",
    "history-age      1d 12h        2s",
    "history-changes    none         1  default",
  ]);
});

test("time-and-author is reported while it is off, and can only be turned on", async () => {
  const upgraded = new FakeCluster(1);
  upgraded.servers[0]!.faultOf.set("KV_REVISION_AT", answering(KvStatus.KV_NO_STAMPS));
  assert.match((await runKvClient(upgraded, ["settings"])).stderr, "time-and-author=on");
  assert.equal(await set("Time_And_Author", "=", "ON"), { 6: 1 });
  assert.match((await set("time-and-author=off")) as string, "cannot be turned off");
});

test("sizes, times and numbers are taken as people write them", async () => {
  const quota = { 4: 8 * GIB };
  for (const words of [
    ["quota=8GiB"],
    ["QUOTA=8gib"],
    ["quota", "=", "8", "GiB"],
    ["quota= 8 GiB"],
    ["quota =8192MiB"],
  ])
    assert.equal(await set(...words), quota, words.join(" "));
  assert.equal(await set("quota=8GB"), { 4: 8e9 });
  assert.equal(await set("history-size=1.5GiB", "history_age", "=", "24", "h", "history-changes=1000000"), {
    1: 1.5 * GIB,
    2: 86_400_000,
    3: 1_000_000,
  });
  assert.equal(await set("history-age=7d", "quota=none"), { 2: 7 * 86_400_000, 4: 0 });
});

test("what is wrong is named, with the right form, and nothing is changed", async () => {
  const names =
    "the settings are history-size, history-age, history-changes, quota, preferred-leaders, time-and-author";
  const size = "write a size with its unit, such as 500MB or 8GiB, or none for no limit";
  const time = "write a time with its unit, such as 90m (minutes), 24h or 7d, or none for no limit";
  const number = "write a whole number, such as 1000000, or none for no limit";
  for (const [typed, told] of [
    ["quotas=8GiB", `there is no setting "quotas"; ${names}`],
    ["8GiB", `there is no setting "8GiB"; ${names}`],
    ["quota", "write a value after quota, as in quota=none"],
    ["quota=8589934592", `quota=8589934592: ${size}`],
    ["quota=8G", `quota=8G: ${size}`],
    ["quota=-1GiB", `quota=-1GiB: ${size}`],
    ["quota=0GiB", `quota=0GiB: ${size}`],
    ["quota=1,5GiB", `quota=1,5GiB: ${size}`],
    ["quota=9999999TiB", `quota=9999999TiB: ${size}`],
    ["quota=", `quota=: ${size}`],
    ["history-age=24", `history-age=24: ${time}`],
    ["history-age=1 month", `history-age=1 month: ${time}`],
    ["history-changes=1.5", `history-changes=1.5: ${number}`],
    ["history-changes=1M", `history-changes=1M: ${number}`],
    ["quota=1GiB quota=2GiB", "quota is given twice"],
  ] as const)
    assert.is(await set(typed), `kv_client: ${told}\n`);
});

test("as JSON each setting has its numbers", async () => {
  const { stdout } = await runKvClient(await usedCluster(), ["settings", "quota=1KiB", "--output=json"]);
  const settings = JSON.parse(stdout);
  assert.equal(settings.quotaBytes, { limit: 1024, used: 4044, isDefault: false });
  assert.equal(settings.historyMs, { limit: null, used: 2000, isDefault: true });
});

test.run();
