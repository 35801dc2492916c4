import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvStatus } from "../../../src/kv/index.ts";
import { NOT_FORMED } from "../../../src/kv/protocol/frozen-texts.ts";
import { answering, FakeCluster } from "../../support/fake-kv-server.ts";
import { runKvClient } from "../../support/run-kv-client.ts";

test("options may stand before the command, behind it, and behind its arguments", async () => {
  for (const args of [
    ["--output=json", "--timeout", "5s", "put", "k", "v"],
    ["put", "--output=json", "--timeout", "5s", "k", "v"],
    ["put", "k", "v", "--output", "json", "--timeout=5s"],
    ["put", "k", "--output", "json", "v"],
  ]) {
    const cluster = new FakeCluster(1);
    const { exitCode, stdout } = await runKvClient(cluster, args);
    assert.is(exitCode, 0);
    assert.is(JSON.parse(stdout).revision, 1);
  }
});

test("an option with two values is an error, unless it collects values or may override a default", async () => {
  const cluster = new FakeCluster(2);
  for (const key of ["a", "b"]) await runKvClient(cluster, ["put", key, "v"]);
  const repeated = ["--server=s1:1", "--server=s2:1", "--timeout=1ms", "--timeout=1m", "-ojson", "-osimple"];
  const same = await runKvClient(cluster, ["range", ...repeated, "--prefix=b", "--prefix=b"]);
  assert.equal([same.exitCode, same.stdout, same.stderr], [0, "b\tv\n", ""]);
  for (const [line, problem] of [
    ["del --prefix=a --prefix=b", /--prefix takes one value/],
    ["--certs=a del a --certs=b", /--certs takes one value/],
    ["del a --server=s1:1 --server=unix:relay", /cannot be combined/],
    ["put a w --wait=1s --no-wait", /--wait contradicts --no-wait/],
    ["lease grant 1h --hex --hex --context=a --context=b", /--context takes one value/],
    ["cert client ann --days=1 --days=2", /--days takes one value/],
  ] as const) {
    const { exitCode, stderr } = await runKvClient(cluster, line.split(" "));
    assert.is(exitCode, 2, line);
    assert.match(stderr, problem);
  }
  assert.is(cluster.store.revision, 2);
});

test("a help or version flag in the place of a value is an error", async () => {
  for (const flag of ["-h", "--help", "-V", "--version"]) {
    const { exitCode, stdout, stderr } = await runKvClient(new FakeCluster(1), ["put", "k", flag]);
    assert.equal([exitCode, stdout], [2, ""]);
    assert.match(stderr, "not run; write --");
    assert.is((await runKvClient(new FakeCluster(1), ["put", "--", "k", flag])).exitCode, 0);
  }
  for (const args of [["put", "-h"], ["member", "add", "-h"], ["help", "put"], ["-V"]])
    assert.is((await runKvClient(new FakeCluster(1), args)).stderr, "");
});

test("servers are given with commas between them, or one by one", async () => {
  const cluster = new FakeCluster(3);
  cluster.servers[0]!.isDown = true;
  for (const servers of [
    ["--server=s1:1,s2:1"],
    ["--server", "s1:1", "--server", "s2:1"],
    ["--server=s1:1, s2:1,"],
  ]) {
    assert.is((await runKvClient(cluster, [...servers, "put", "k", "v"])).exitCode, 0);
  }
  assert.is(cluster.store.revision, 3);
  assert.is(cluster.servers[2]!.calls.length, 0);
});

test("keys and values that begin with a dash stand behind --", async () => {
  const cluster = new FakeCluster(1);
  assert.is((await runKvClient(cluster, ["put", "--", "-k", "-5"])).exitCode, 0);
  assert.is((await runKvClient(cluster, ["get", "--", "-k"])).stdout, "-5\n");
});

const WRONG: readonly (readonly [args: string[], line: string | RegExp])[] = [
  [["get"], "missing required argument 'key' (see kv_client get --help)"],
  [["incr", "a", "1", "2"], /^too many arguments for 'incr'/],
  [["MGET", "a", "b"], /^unknown command 'MGET'; .* get KEY KEY/],
  [["get", "a", "--endpoints=x"], /^unknown option '--endpoints=x'; .* --server/],
  [["pot", "a"], "unknown command 'pot' (Did you mean put?) (see kv_client --help)"],
  [
    ["get", "k", "--sever=x"],
    "unknown option '--sever=x' (Did you mean --server?) (see kv_client get --help)",
  ],
  [["--sever=localhost:21001", "get", "k"], /'--sever=localhost:21001' \(Did you mean --server\?\) \(see/],
  [["put", "k", "-v"], /unknown option '-v'; write -- before a key or value that begins with a dash/],
  [["put", "k", "--hello"], /'--hello' \(Did you mean --help\?\); write -- before a key or value/],
  [
    ["put", "k"],
    "missing required argument 'value'; - reads it from standard input (see kv_client put --help)",
  ],
  [["frob"], /^unknown command 'frob'; the commands are put, get, del, range, .* \(see kv_client --help\)$/],
  [["get", "k", "--server=http://a:1"], /write host:port, without http:\/\//],
  [["get", "k", "--timeout=soon"], /'--timeout <time>'.*Write a time such as 500ms or 5s, from 1ms to 240s/],
  [["get", "k", "--timeout=0"], /Write a time/],
  [["get", "k", "--timeout=5m"], /Write a time/],
  [["get", "k", "--timeout=500"], /Write a time/],
  [["get", "\ufffd"], /must be UTF-8, without U\+FFFD: write it in hex, with --hex/],
  [["put", "k", "a\ufffdb"], /or give a value on standard input, with -/],
  [["get", "k", "--server=localhost"], /address "localhost": the port is missing, as in localhost:9001/],
  [["get", "k", "--server=a:1 b:2"], /Write commas between the servers, without spaces/],
  [["get", "k", "--server=a:0"], /address "a:0": port 0 cannot be reached/],
  [["get", "k", "--server="], /Name a server, as in localhost:9001/],
  [["get", "k", "--server=a:99999"], /port "99999" is not a number between 0 and 65535/],
  [["get", "k", "--output=yaml"], /Allowed choices are simple, json, table/],
  [["get", "k", "--revision=0"], /a whole number, 1 or more/],
  [["get", "k", "--revision=x"], /a whole number, 1 or more/],
  [["put", "k", "v", "--if-revision=-1"], /a whole number, 0 or more/],
  [["put", "k", "v", "--if-absent", "--if-revision=1"], /cannot be used with option '--if-absent'/],
  [["put", "k", "v", "--wait=2m"], /from 0ms to 60s/],
  [["range", "--limit=0"], /a whole number, 1 or more/],
  [["bench", "frob"], /Allowed choices are put, get/],
  [["bench", "put", "--clients=0"], /a whole number from 1 to 100000/],
  [["bench", "put", "--value-size=2000000"], /a whole number from 0 to 1048576/],
];

for (const [args, line] of WRONG) {
  test(`kv_client ${args.join(" ")}: one line on stderr that says what is wrong, and exit code 2`, async () => {
    const cluster = new FakeCluster(1);
    const { exitCode, stdout, stderr } = await runKvClient(cluster, args);
    assert.equal([exitCode, stdout], [2, ""]);
    assert.match(stderr, /^kv_client: [^\n]+\n$/);
    const text = stderr.slice("kv_client: ".length, -1);
    if (typeof line === "string") assert.is(text, line);
    else assert.match(text, line);
    assert.is(cluster.servers[0]!.connections, 0);
  });
}

test("help is a command, too, and so are the words that other tools have for ours", async () => {
  const cluster = new FakeCluster(1);
  const run = async (...args: string[]): Promise<string> => {
    const { exitCode, stdout, stderr } = await runKvClient(cluster, args);
    assert.equal([exitCode, stderr], [0, ""], args.join(" "));
    return stdout;
  };
  assert.match(await run("help"), "Usage: kv_client [options]");
  assert.match(await run("help", "put"), "Usage: kv_client put");
  assert.match(await run("member", "help"), "Usage: kv_client member");
  assert.is(await run("version"), await run("--version"));
  await run("set", "a/b", "1");
  assert.is(await run("cat", "a/b"), "1\n");
  assert.is(await run("scan"), "a/b\t1\n");
  assert.is(await run("list"), "a/\n");
  assert.is(await run("keys", "a/"), "a/b\n");
  await run("rm", "a/b");
  await run("set", "a", "1");
  await run("delete", "a");
  assert.is(await run("count"), "0\n");
});

test("the help lists every command under a heading", async () => {
  const { stdout } = await runKvClient(new FakeCluster(1), ["--help"]);
  assert.match(stdout, /\nKeys:\n {2}put.*\nCluster administration:\n {2}status/s);
  assert.not.match(stdout, "\nCommands:");
});

test("--timeout without a unit is seconds", async () => {
  const { exitCode } = await runKvClient(new FakeCluster(1), ["--timeout=5", "put", "k", "v"]);
  assert.is(exitCode, 0);
});

test("a range that ends before it begins is empty, and says so", async () => {
  for (const command of ["range", "count"]) {
    const { exitCode, stderr } = await runKvClient(new FakeCluster(1), [command, "b", "a"]);
    assert.equal([exitCode, stderr], [0, "kv_client: the range is empty: END must sort after START\n"]);
  }
});

test("with --output=json what goes wrong is an object, whose status tells equal exit codes apart", async () => {
  const cluster = new FakeCluster(1);
  const run = async (...args: string[]): Promise<[number, string, string]> => {
    const { exitCode, stdout, stderr } = await runKvClient(cluster, [...args, "--output=json"]);
    assert.is(stdout, "");
    assert.match(stderr, /^[^\n]+\n$/);
    const { status, message } = JSON.parse(stderr);
    return [exitCode, status, message];
  };
  await runKvClient(cluster, ["put", "k", "v"]);
  assert.equal(await run("del", "none"), [1, "NOT_FOUND", 'key not found: "none"']);
  assert.equal(await run("put", "k", "w", "--if-absent"), [
    1,
    "CONFLICT",
    'nothing written: the key "k" exists, at revision 1',
  ]);
  assert.equal((await run("put", "", "w")).slice(0, 2), [4, "OUT_OF_LIMITS"]);
  assert.equal((await run("get", "k", "--revision=9")).slice(0, 2), [4, "FUTURE_REVISION"]);
  cluster.servers[0]!.isDown = true;
  assert.equal((await run("get", "k", "--timeout=50ms")).slice(0, 2), [3, "UNAVAILABLE"]);
  const { exitCode, stderr } = await runKvClient(cluster, ["--output=json", "get"]);
  assert.equal([exitCode, JSON.parse(stderr).status], [2, "USAGE"]);
});

test("after a second without an answer it says what it waits for, once", async () => {
  const cluster = new FakeCluster(1);
  cluster.servers[0]!.isDown = true;
  const { stderr } = await runKvClient(cluster, ["--timeout=1500ms", "get", "k"]);
  assert.match(
    stderr,
    /^kv_client: no response yet \(s1:1: connection refused \(ECONNREFUSED\)\); .* 1500ms\nkv_client: no answer within [^\n]+\n$/,
  );
});

test("a put to a cluster that is not formed says so at once, and succeeds when the cluster forms", async () => {
  const cluster = new FakeCluster(2);
  const unformed = answering(KvStatus.KV_UNAVAILABLE, NOT_FORMED);
  cluster.servers[0]!.faults.push(unformed, unformed, unformed);
  cluster.servers[1]!.isDown = true;
  const { exitCode, stdout, stderr } = await runKvClient(cluster, ["put", "k", "v"]);
  assert.equal([exitCode, stdout], [0, "OK (replicated to 3 nodes)\n"]);
  assert.match(
    stderr,
    /^kv_client: the cluster is not formed yet: start all servers that --peers names [^\n]+; .* 5s, or longer if DNS or the network is slow\n$/,
  );
});

test("one server that has yet to join does not make a cluster look unformed", async () => {
  for (const refusals of [0, 2]) {
    const cluster = new FakeCluster(2);
    cluster.servers[0]!.standingFault = answering(KvStatus.KV_UNAVAILABLE, NOT_FORMED);
    for (let i = 0; i < refusals; i++) cluster.servers[1]!.faults.push(answering(KvStatus.KV_BUSY));
    const { exitCode, stderr } = await runKvClient(cluster, ["put", "k", "v"]);
    assert.is(exitCode, 0);
    assert.not.match(stderr, "--peers");
  }
});

test("without a command the help goes to stderr, and the exit code is 2", async () => {
  const { exitCode, stdout, stderr } = await runKvClient(new FakeCluster(1), []);
  assert.equal([exitCode, stdout], [2, ""]);
  assert.match(stderr, "Usage: kv_client");
});

test("--help and --version go to stdout, and the exit code is 0", async () => {
  const help = await runKvClient(new FakeCluster(1), ["put", "--help"]);
  assert.equal([help.exitCode, help.stderr], [0, ""]);
  assert.match(help.stdout, "--if-absent");
  assert.match(help.stdout, "--server");
  const version = await runKvClient(new FakeCluster(1), ["--version"]);
  assert.match(version.stdout, /^sundial \d+\.\d+\.\d+\n$/);
});

test("too large or empty keys and values are refused before anything is sent: exit code 4", async () => {
  const cluster = new FakeCluster(1);
  const wrong: [string[], string, string?][] = [
    [["get", ""], "the key is empty; a key must have at least 1 byte"],
    [["put", "k".repeat(4097), "v"], "the key has 4097 bytes; the limit is 4096"],
    [["put", "k", "v".repeat(1_048_577)], "the value has 1048577 bytes; the limit is 1048576"],
    [
      ["put", "k", "-"],
      "standard input has more than 1048576 bytes; a value has at most 1048576",
      "v".repeat(1_048_577),
    ],
  ];
  for (const [args, text, stdin = ""] of wrong) {
    const { exitCode, stdout, stderr } = await runKvClient(cluster, args, { stdin });
    assert.equal([exitCode, stdout, stderr], [4, "", `kv_client: ${text}\n`]);
  }
  assert.is(cluster.servers[0]!.connections, 0);
});

test("what a server refuses: exit code 4, with the server's words", async () => {
  const cluster = new FakeCluster(1);
  cluster.servers[0]!.faults.push(answering(KvStatus.KV_TOO_LARGE, "the value has 9 bytes; the limit is 4"));
  const { exitCode, stderr } = await runKvClient(cluster, ["put", "k", "123456789"]);
  const text = "s1:1 refused: the value has 9 bytes; the limit is 4";
  assert.equal([exitCode, stderr], [4, `kv_client: ${text}\n`]);
});

test("no server: exit code 3, with each server and the reason, and what to do", async () => {
  const cluster = new FakeCluster(2);
  for (const server of cluster.servers) server.isDown = true;
  const { exitCode, stdout, stderr } = await runKvClient(cluster, ["--timeout=60ms", "get", "k"]);
  assert.equal([exitCode, stdout], [3, ""]);
  assert.match(
    stderr,
    /^kv_client: no answer within \d+ ms \(s1:1, s2:1: connection refused \(ECONNREFUSED\)\); .* --server\n$/,
  );
});

test("no majority: exit code 3", async () => {
  const cluster = new FakeCluster(1);
  cluster.servers[0]!.standingFault = answering(KvStatus.KV_UNAVAILABLE, "no majority of the servers");
  const { exitCode, stderr } = await runKvClient(cluster, ["--timeout=60ms", "get", "k"]);
  assert.is(exitCode, 3);
  const advice = "kv_client --server=s1:1 status shows which servers are up\n";
  assert.match(
    stderr,
    `no majority of the servers); add --serializable to read possibly stale data from one server; ${advice}`,
  );
  const put = await runKvClient(cluster, ["--timeout=60ms", "put", "k", "v"]);
  assert.match(put.stderr, `no majority of the servers); ${advice}`);
});

test("no answer to a write in time: exit code 3, and the text says that it may have been applied", async () => {
  const cluster = new FakeCluster(1);
  cluster.servers[0]!.standingFault = { kind: "silence", isApplied: true };
  const { exitCode, stdout, stderr } = await runKvClient(cluster, ["--timeout=200ms", "put", "k", "v"]);
  assert.equal([exitCode, stdout], [3, ""]);
  assert.match(stderr, /^kv_client: the write may or may not have been applied: .*; read the key.*\n$/);
});

test.run();
