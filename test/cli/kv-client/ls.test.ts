/** `kv_client ls`, `count` and `range --reverse`. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { answering, FakeCluster } from "../../support/fake-kv-server.ts";
import { runKvClient } from "../../support/run-kv-client.ts";

/** With one entry in each answer. */
async function filledCluster(): Promise<FakeCluster> {
  const cluster = new FakeCluster(1);
  for (const key of ["a", "user/1", "user/1/name", "user/2", "x:y", "z"])
    await runKvClient(cluster, ["put", key, `${key}!`, "--no-wait"]);
  cluster.servers[0]!.pageSize = 1;
  return cluster;
}

const NEW = ["ls", "ls -R", "count", "range --reverse", "range --reverse --keys-only"];

test("ls shows what is below as one line, ls PREFIX what is there", async () => {
  const cluster = await filledCluster();
  const ls = async (...args: string[]): Promise<string> =>
    (await runKvClient(cluster, ["ls", ...args])).stdout;
  assert.is(await ls(), "a\nuser/\nx:y\nz\n");
  assert.is(await ls("user/"), "user/1\nuser/1/\nuser/2\n");
  assert.is(await ls("user/", "--reverse", "--limit=2"), "user/2\nuser/1/\n");
  assert.is(await ls("user/", "--recursive"), "user/1\nuser/1/name\nuser/2\n");
  assert.is(await ls("--separator=:"), "a\nuser/1\nuser/1/name\nuser/2\nx:\nz\n");
  assert.is(await ls("--hex", "--separator=3a", "78"), "783a\n");
  assert.is(await ls("--revision=2"), "a\nuser/\n");
  assert.is(await ls("--output=table", "--limit=2"), "KEY\na\nuser/\n");
});

test("ls without any key prints nothing and exits 0", async () => {
  const { exitCode, stdout, stderr } = await runKvClient(await filledCluster(), ["ls", "none/"]);
  assert.equal([exitCode, stdout, stderr], [0, "", ""]);
});

test("ls --output json tells levels from keys", async () => {
  const { stdout } = await runKvClient(await filledCluster(), ["ls", "user/", "--output=json", "--limit=2"]);
  assert.equal(JSON.parse(stdout), {
    revision: 6,
    keys: [{ key: "user/1" }, { level: "user/1/" }],
    more: true,
  });
});

test("ls goes on where it was when its revision is compacted, and says so", async () => {
  const cluster = await filledCluster();
  const [server] = cluster.servers;
  const { listData } = server!;
  server!.listData = async function (args) {
    const res = await listData.call(this, args);
    if (this.calls.filter((name) => name === "KV_LIST_DATA").length === 2) {
      await runKvClient(cluster, ["put", "zz", "", "--no-wait"]);
      this.oldest = 7;
    }
    return res;
  };
  const { exitCode, stdout, stderr } = await runKvClient(cluster, ["ls"]);
  assert.equal([exitCode, stdout], [0, "a\nuser/\nx:y\nz\nzz\n"]);
  const line = "kv_client: revision 6 was compacted meanwhile: the keys that follow are as of revision 7\n";
  assert.is(stderr, line);
  const then = await runKvClient(cluster, ["ls", "--revision=6"]);
  assert.is(then.exitCode, 4);
  assert.match(then.stderr, /the oldest revision that can be read is 7/);
});

test("count prints a number", async () => {
  const cluster = await filledCluster();
  const count = async (...args: string[]): Promise<string> =>
    (await runKvClient(cluster, ["count", ...args])).stdout;
  assert.is(await count(), "6\n");
  assert.is(await count("--prefix=user/"), "3\n");
  assert.is(await count("b", "user/2", "--output=json"), '{"count":2}\n');
  assert.is(await count("none", "nono"), "0\n");
  assert.is(await count("--revision=1"), "1\n");
});

test("range --reverse begins with the last key", async () => {
  const cluster = await filledCluster();
  const range = async (...args: string[]): Promise<string> =>
    (await runKvClient(cluster, ["range", "--reverse", ...args])).stdout;
  assert.is(await range("--limit=2"), "z\tz!\nx:y\tx:y!\n");
  assert.is(await range("a", "user/2", "--keys-only"), "user/1/name\nuser/1\na\n");
});

test("a server that lacks a procedure is named as too old", async () => {
  const cluster = await filledCluster();
  cluster.servers[0]!.forgetLists();
  for (const command of NEW) {
    const { exitCode, stderr } = await runKvClient(cluster, command.split(" "));
    assert.is(exitCode, 3, command);
    assert.match(
      stderr,
      /s1:1: the server is too old for this call: upgrade it\); kv_client --server=\S+ status shows/,
    );
  }
});

test("in a cluster that is being upgraded, a server that knows lists is found", async () => {
  const cluster = new FakeCluster(3);
  await runKvClient(cluster, ["put", "a", "1", "--no-wait"]);
  cluster.servers[0]!.forgetLists();
  cluster.servers[1]!.standingFault = answering(7);
  assert.is((await runKvClient(cluster, ["ls"])).stdout, "a\n");
});

test("what makes no sense is wrong usage", async () => {
  const cluster = new FakeCluster(1);
  for (const [args, problem] of [
    [["ls", "--separator="], /--separator: must be one byte/],
    [["ls", "--separator=::"], /--separator: must be one byte/],
    [["ls", "--limit=0"], /a whole number, 1 or more/],
    [["count", "a", "--prefix=b"], /give either START and END or --prefix/],
  ] as const) {
    const { exitCode, stderr } = await runKvClient(cluster, args);
    assert.is(exitCode, 2);
    assert.match(stderr, problem);
  }
});

test.run();
