/** Transactions on the command line, as people write them, and the commands that delete many keys or count. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvStatus } from "../../../src/kv/index.ts";
import { answering, FakeCluster } from "../../support/fake-kv-server.ts";
import { type CommandResult, runKvClient } from "../../support/run-kv-client.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

const SALE = `# A seat is sold once.
if seat/12 missing
if stock >= 1
  put seat/12 "Ann \\"B.\\""   # in quotes
  add stock -1

else
  get seat/12
`;

function txn(cluster: FakeCluster, text: string | Buffer, ...args: string[]): Promise<CommandResult> {
  return runKvClient(cluster, ["txn", ...args], { stdin: text });
}

const outcome = ({ exitCode, stdout, stderr }: CommandResult): unknown[] => [exitCode, stdout, stderr];

test("a transaction does all that its first branch says, or what stands behind else", async () => {
  const cluster = new FakeCluster(1);
  await runKvClient(cluster, ["incr", "stock", "3"]);
  assert.equal(outcome(await txn(cluster, SALE)), [0, "OK\nstock\t2\n", ""]);
  assert.equal(outcome(await txn(cluster, SALE)), [0, 'OK else\nseat/12\tAnn "B."\n', ""]);
});

test("a file, however it was saved: with a byte order mark, Windows' line ends, or in UTF-16", async () => {
  const cluster = new FakeCluster(1);
  const windows = "put k \u00e4\r\n\r\nadd n\r\n";
  const directory = scratchDirectory();
  const files = {
    plain: Buffer.from(windows),
    marked: Buffer.from(`\ufeff${windows}`),
    utf16: Buffer.from(`\ufeff${windows}`, "utf16le"),
    oldMac: Buffer.from(windows.replaceAll("\r\n", "\r")),
  };
  let count = 0;
  for (const [name, bytes] of Object.entries(files)) {
    const path = join(directory, name);
    writeFileSync(path, bytes);
    count += 1;
    assert.equal(outcome(await runKvClient(cluster, ["txn", path])), [0, `OK\nn\t${count}\n`, ""], name);
    assert.is(Buffer.from(cluster.store.get(Buffer.from("k"))!.value).toString(), "\u00e4");
  }
  const missing = await runKvClient(cluster, ["txn", join(directory, "none")]);
  assert.is(missing.exitCode, 2);
  assert.match(missing.stderr, /^kv_client: cannot read ".*none": no such file/);
});

test("a mistake is named with its line and column, and nothing is sent", async () => {
  const cluster = new FakeCluster(1);
  const cases: readonly [string | Buffer, string][] = [
    [
      "put a 1\n  puts b 2",
      '2:3: unknown command "puts"; the commands are if, else, put, del, add, get and range',
    ],
    ["put a", "1:1: write: put KEY VALUE"],
    ["put a Hello World", "1:13: too many arguments; quote text that contains spaces"],
    ['put a "Hello', '1:7: the closing " is missing, or is not followed by a space'],
    ['put "\u{1f600}" "a\\q"', "1:9: \\q is not a valid escape sequence; write \\\\ for a backslash"],
    [
      "if a",
      "1:1: write: if KEY = VALUE, !=, <, <=, > or >=; if KEY exists; if KEY missing; if KEY revision N; or if KEY lease LEASE",
    ],
    ["if a < b", '1:8: "b" is not a whole number'],
    [
      "if a == b",
      "1:6: write: if KEY = VALUE, !=, <, <=, > or >=; if KEY exists; if KEY missing; if KEY revision N; or if KEY lease LEASE",
    ],
    ["if a > 9007199254740991", "1:8: the number is outside the range that a key can hold"],
    ["put a 1\nif a = 1", "2:1: conditions come first; a second branch begins with else"],
    ["put a 1\nelse\nput b 1", "2:1: else needs an if before it"],
    ["del --prefix", "1:1: write: del --prefix PREFIX or del --range START END"],
    ['del --prefix ""', "1:14: a prefix or range boundary must not be empty"],
    [
      "add n 9007199254740993",
      '1:7: "9007199254740993" is outside the range of a counter, which is ±9007199254740991',
    ],
    ["add n 1.5", '1:7: "1.5" is not a whole number'],
    ["# nothing\n", "1:1: the transaction is empty; the commands are if, else, put, del, add, get and range"],
    [
      Buffer.from("put a \xff", "latin1"),
      '1:7: this is not UTF-8; save the file as UTF-8, and write other bytes in double quotes, as in "\\xff"',
    ],
  ];
  for (const [text, problem] of cases) {
    const expected = [2, "", `kv_client: standard input:${problem}\n`];
    assert.equal(outcome(await txn(cluster, text)), expected, String(text));
  }
  assert.equal(cluster.servers[0]!.calls, []);
});

test("where a condition does not hold and there is no else, it is named", async () => {
  const cluster = new FakeCluster(1);
  const text = 'if a missing\nif b = "x y"\nput a 1\nelse if a exists\nput b 2';
  assert.equal(outcome(await txn(cluster, text)), [
    1,
    "",
    'kv_client: nothing written: condition failed: line 2, if b = "x y"; line 4, if a exists\n',
  ]);
});

test("all commands, and their results as JSON", async () => {
  const cluster = new FakeCluster(1);
  await txn(cluster, 'put a/1 1\nput a/2 2\nput b 3\nput "x\\xff" "\\n"');
  const text =
    "if a/1 revision 4\nif a/1 != 5\nif b > 2\nif b < 4\nif b <= 3\nget none\nget a/1\nrange --prefix a/\ndel b\ndel --range a/ a0\nadd n -2";
  const { exitCode, stdout } = await txn(cluster, text, "--output=json");
  const pair = (key: string, value: string): unknown => {
    return { key, value, createRevision: 4, modRevision: 4, keyVersion: 1 };
  };
  assert.is(exitCode, 0);
  assert.equal(JSON.parse(stdout), {
    ...{ status: "OK", branch: 0, revision: 8 },
    results: [
      { op: "get", key: "none", pair: null },
      { op: "get", key: "a/1", pair: pair("a/1", "1") },
      { op: "range", pairs: [pair("a/1", "1"), pair("a/2", "2")], more: false },
      { op: "del", key: "b", deleted: 1 },
      { op: "del", deleted: 2 },
      { op: "add", key: "n", number: -2 },
    ],
  });
  assert.is(cluster.store.get(Buffer.from("x\xff", "latin1"))!.value[0], 10);
  const hex = await txn(cluster, "get 6e\nput 00 ff", "--hex");
  assert.equal(outcome(hex), [0, "OK\n6e\t2d32\n", ""]);
  const table = await txn(cluster, "get n\nadd n", "--output=table");
  assert.match(table.stdout, /KEY +RESULT\nn +-2\nn +-1\n/);
});

test("put --numbered prints the key that it has put", async () => {
  const cluster = new FakeCluster(1);
  const text = "if a missing\nput --numbered jobs/ wash";
  assert.equal(outcome(await txn(cluster, text)), [0, "OK\njobs/0000000000000001\tOK\n", ""]);
  const json = JSON.parse((await txn(cluster, text, "--output=json")).stdout);
  assert.equal(json.results, [{ op: "put", key: "jobs/0000000000000002" }]);
  assert.match(
    (await txn(cluster, "put --numberd a b")).stderr,
    /1:5: write: put KEY VALUE or put --numbered/,
  );
  assert.match((await txn(cluster, "if a lease b")).stderr, /1:12: a lease ID must have 16 hex digits/);
});

test("a range of which there is more than a transaction reads says so", async () => {
  const cluster = new FakeCluster(1);
  for (const part of ["a/1", "a/2"]) {
    const lines = Array.from({ length: 600 }, (_, at) => `put ${part}${at} v`);
    await txn(cluster, lines.join("\n"));
  }
  const { exitCode, stdout, stderr } = await txn(cluster, "range --prefix a/");
  assert.equal([exitCode, stdout.split("\n").length], [6, 1002]);
  assert.match(
    stderr,
    /was committed, but the range from "a\/" was truncated to 1000 keys; use kv_client .*range/,
  );
});

test("incr adds, also less than nothing, and prints the sum", async () => {
  const cluster = new FakeCluster(1);
  assert.equal(outcome(await runKvClient(cluster, ["incr", "n"])), [0, "1\n", ""]);
  assert.equal(outcome(await runKvClient(cluster, ["incr", "n", "-5"])), [0, "-4\n", ""]);
  const json = await runKvClient(cluster, ["incr", "n", "10", "--output=json"]);
  assert.equal(JSON.parse(json.stdout), { status: "OK", number: 6, revision: 3 });
  await runKvClient(cluster, ["put", "t", "text"]);
  const refused = await runKvClient(cluster, ["incr", "t"]);
  assert.is(refused.exitCode, 4);
  assert.match(refused.stderr, /the value of "t" is not a whole number/);
  assert.is((await runKvClient(cluster, ["incr", "n", "many"])).exitCode, 2);
});

test("del a b deletes nothing: whoever means all keys between them says so (etcd#13705)", async () => {
  const cluster = new FakeCluster(1);
  await txn(cluster, "put a 1\nput a1 1\nput b 1\nput c 1");
  const { exitCode, stderr } = await runKvClient(cluster, ["del", "a", "b"]);
  assert.is(exitCode, 2);
  assert.match(stderr, /name one key; to remove all keys from START up to END, write --range START END/);
  assert.is(cluster.store.range(Buffer.alloc(0), Buffer.alloc(0)).length, 4);
  assert.equal(outcome(await runKvClient(cluster, ["del", "--range", "a", "b"])), [
    0,
    "OK 2 keys are gone\n",
    "",
  ]);
  assert.equal(outcome(await runKvClient(cluster, ["del", "--prefix=c"])), [0, "OK 1 key is gone\n", ""]);
  assert.equal(outcome(await runKvClient(cluster, ["del", "--prefix=c"])), [
    1,
    "",
    "kv_client: there are no such keys\n",
  ]);
});

test("an empty variable of a script does not empty the store", async () => {
  const cluster = new FakeCluster(1);
  await txn(cluster, "put a 1");
  for (const args of [
    ["--prefix", ""],
    ["--range", "", ""],
    ["--range", "a", ""],
    ["--range", "", "z"],
    ["--range"],
    ["k", "--prefix=a"],
    [],
  ])
    assert.is((await runKvClient(cluster, ["del", ...args])).exitCode, 2, args.join());
  assert.is((await runKvClient(cluster, ["get", "a"])).stdout, "1\n");
});

test("more than a thousand keys go in several transactions, which del says; also what was gone before it failed", async () => {
  const cluster = new FakeCluster(1);
  const fill = async (): Promise<void> => {
    for (let at = 0; at < 2; at++)
      await txn(cluster, Array.from({ length: 900 }, (_, key) => `put k/${at}/${key} x`).join("\n"));
  };
  await fill();
  const { stdout } = await runKvClient(cluster, ["del", "--prefix=k/", "--timeout=1m"]);
  assert.is(stdout, "OK 1800 keys are gone, in 2 transactions\n");
  await fill();
  const server = cluster.servers[0]!;
  const transact = server.txn.bind(server);
  let calls = 0;
  server.txn = (args) => {
    calls += 1;
    if (calls === 2) server.faults.push(answering(KvStatus.KV_NO_SPACE, "full"));
    return transact(args);
  };
  const failed = await runKvClient(cluster, ["del", "--prefix=k/", "--timeout=1m"]);
  assert.equal(outcome(failed), [
    4,
    "",
    "kv_client: 1000 deleted before the failure; correct the following error before you run the command again\nkv_client: s1:1 refused: full\n",
  ]);
});

test.run();
