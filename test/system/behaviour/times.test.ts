// test-limit-ms: 300000
/** The commands that show who changed what, and that take a time. The tests share one history, and run in order. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { eventually } from "../../support/eventually.ts";
import { PATIENT, startHttpCluster } from "../../support/http-cluster.ts";
import type { RealCluster } from "../../support/real-cluster.ts";
import { type CommandResult, type RunOptions, runKvClient } from "../../support/run-kv-client.ts";
import { tenantCerts } from "../../support/tenants.ts";

type User = "root" | "ann" | "bob";

let cluster: RealCluster;
/** The revision and time of each of the three changes of `app/`, oldest first. */
let changes: { readonly revision: number; readonly time: string }[];

async function as(user: User, line: string, exitCode = 0, options: RunOptions = {}): Promise<CommandResult> {
  const args = ["--timeout=60s", `--certs=${await tenantCerts(user)}`, ...line.split(" ")];
  const result = await runKvClient({ addresses: cluster.addresses }, args, options);
  assert.is(result.exitCode, exitCode, `${line}: ${result.stdout}${result.stderr}`);
  return result;
}

async function output(line: string, user: User = "root"): Promise<string> {
  return (await as(user, line)).stdout;
}

/** Returns the lines of `log` without their revision and time. */
async function log(flags: string, user: User = "root"): Promise<string[]> {
  const lines = (await output(`log ${flags}`, user)).split("\n").slice(0, -1);
  return lines.map((line) => line.split("\t").slice(2).join(" "));
}

const ALL = [
  "bob put app/port",
  "ann put app/port",
  "ann delete app/old",
  "root put app/old",
  "root put app/port",
];

test.before(async () => {
  const flags = [...PATIENT, `--certs=${await tenantCerts("localhost")}`];
  ({ cluster } = await startHttpCluster(1, flags, await tenantCerts("root")));
  await as("root", "txn", 0, { stdin: "put app/old 1\nput app/port 80" });
  await as("ann", "txn", 0, { stdin: "put app/port 81\ndel app/old" });
  await as("root", "lock app/lock -- true");
  await as("root", "put hidden 1");
  await as("bob", "put app/port 82");
  await as("root", "access grant user:root admin");
  await as("root", "access grant user:bob read app/");
  changes = JSON.parse(await output("-o json log --prefix app/")).entries.reverse();
});

test.after(async () => {
  await cluster.stop();
});

test("log lists changes newest first with their authors, without locks and forbidden keys", async () => {
  assert.equal(await log("--prefix app/"), ALL);
  assert.equal(await log("--since 1h", "bob"), ALL);
  assert.equal(await log("app/old"), ALL.slice(2, 4));
  assert.equal(await log("--user ann"), ALL.slice(1, 3));
  assert.equal(await log("--user user:ann"), ALL.slice(1, 3));
  assert.is((await log("--prefix app/ --with-locks")).length, ALL.length + 2);
  assert.ok(changes.every(({ time }) => Math.abs(Date.now() - Date.parse(time)) < 600_000));
});

test("--since a time before the first write does not warn, because the log is complete", async () => {
  assert.match((await as("root", "log --since 1h")).stderr, /^kv_client: "1h" is \S+\n$/);
});

test("--since and --until include their revision or time, and a limited log says how to continue", async () => {
  for (const point of [changes[1]!.revision, changes[1]!.time]) {
    assert.equal(await log(`--prefix app/ --since ${point}`), ALL.slice(0, 3));
    assert.equal(await log(`--prefix app/ --until ${point}`), ALL.slice(1));
  }
  const { stderr } = await as("root", "log --prefix app/ --limit 1");
  assert.equal(await log(`--prefix app/ ${/--until \d+/.exec(stderr)![0]}`), ALL.slice(1));
  await as("root", "log --since 1m --until 1h", 2);
  await as("root", "log app/port --prefix app/", 2);
});

test("log --patch shows the old and new values", async () => {
  const [first, second] = changes.map(({ revision }) => revision);
  const only = `--since ${second} --until ${second} --patch`;
  const [heading, ...diff] = (await output(`log ${only}`)).split("\n");
  assert.match(heading!, new RegExp(`^revision ${second}\t\\d{4}-\\S+\tann$`));
  assert.is(
    diff.join("\n"),
    `--- app/port\t(revision ${first})\n+++ app/port\t(revision ${second})\n@@ -1,1 +1,1 @@\n-80\n+81\n` +
      `--- app/old\t(revision ${first})\n+++ app/old\t(no such key)\n@@ -1,1 +0,0 @@\n-1\n`,
  );
  const [entry] = JSON.parse(await output(`-o json log ${only}`)).entries;
  assert.equal([entry.author, entry.changes[0].value], ["ann", "81"]);
  assert.equal(entry.changes[0].previous, { value: "80", modRevision: first });
});

test("history keeps its three columns in a pipe, and shows authors on request, in JSON and on a terminal", async () => {
  const { revision, time } = changes[2]!;
  assert.is(await output("history app/port --limit 1"), `${revision}\tput\t82\n`);
  assert.match(await output("history app/port --limit 1 --long"), /^\d+\t\d{4}-\S+\tbob\tput\t82\n$/);
  assert.is(JSON.parse(await output("-o json history app/port")).changes[0].time, time);
  assert.is(JSON.parse(await output("-o json get app/port --metadata")).author, "bob");
  for (const line of ["history app/port", "get app/port --metadata", "log app/port"])
    assert.match((await as("root", line, 0, { isTerminal: true })).stdout, "bob");
});

test("every reading command gives the same result for a time as for its revision, and prints both", async () => {
  const { revision, time } = changes[0]!;
  const commands = [
    "get app/port --at",
    "get app/port app/old --revision",
    "range --at",
    "ls -R --at",
    "count --at",
  ];
  for (const line of [
    ...commands,
    "export --at",
    "history app/port --at",
    "diff --prefix app/ --at",
    "diff app/port",
  ]) {
    const { stdout, stderr } = await as("root", `${line} ${time}`);
    assert.is(stdout, await output(`${line} ${revision}`), line);
    assert.match(stderr, new RegExp(`is \\d{4}-\\S+, when the store was at revision ${revision}\n`));
  }
  const justBefore = new Date(Date.parse(changes[1]!.time) - 1).toISOString();
  assert.is(await output(`get app/port --at ${justBefore}`), "80\n");
});

test("watch --from starts with the change that was made at that time", async () => {
  for (const { revision, time } of changes) {
    let stop = (): void => {};
    const interrupt = new Promise<void>((resolve) => {
      stop = resolve;
    });
    const { stdout } = await as("root", `watch app/port --from ${time}`, 0, {
      interrupt,
      onOutput: (text) => text !== "" && stop(),
    });
    assert.match(stdout, new RegExp(`^put\t${revision}\t`));
  }
});

test("--if-revision with a time writes only if the key has not changed since", async () => {
  await as("root", `put app/port 1 --if-revision ${changes[1]!.time}`, 1);
  await as("root", `del hidden --if-revision ${changes[1]!.time}`, 1);
  await as("root", `del hidden --if-revision ${changes[2]!.time}`);
});

test("rollback undoes the change of a time, or goes back to a time", async () => {
  await as("root", `rollback --prefix app/ --undo ${changes[2]!.time}`);
  assert.is(await output("range --prefix app/"), "app/port\t81\n");
  await as("root", `rollback --prefix app/ --to ${changes[0]!.time}`);
  assert.is(await output("range --prefix app/"), "app/old\t1\napp/port\t80\n");
});

test("an undo by time passes over the changes of excluded keys, even if they are denied", async () => {
  await as("root", "access grant user:ann read,write site/");
  await as("root", "access deny user:ann read,write site/secrets/");
  await as("root", "put site/z good");
  for (const user of ["root", "ann"] as const) {
    for (const change of ["site/a older", "site/z bad", "site/secrets/pw new", "site/local new"])
      await as("root", `put ${change}`);
    const [{ time }] = JSON.parse(await output("-o json log site/z")).entries;
    await as(user, `rollback --prefix site/ --undo ${time} --exclude secrets --exclude local`);
    assert.is(
      await output("range --prefix site/"),
      "site/a\tolder\nsite/local\tnew\nsite/secrets/pw\tnew\nsite/z\tgood\n",
    );
  }
  const { stderr } = await as("root", "rollback --prefix site/ --undo 00:00Z --exclude site", 1);
  assert.match(stderr, "the history has no change of the selected keys");
});

test("an expiry is marked, and has no author", async () => {
  await as("root", "put brief 1 --ttl 2s");
  await eventually(
    "the key expires",
    async () => (await output("count --prefix brief")) === "0\n" || undefined,
  );
  assert.equal(await log("brief"), ["(expiry) delete brief", "root put brief"]);
});

test("a future time and a time before the retained history are errors that change nothing", async () => {
  const failure = async (line: string): Promise<string> =>
    JSON.parse((await as("root", `-o json ${line}`, 4)).stderr).status;
  assert.is(await failure("rollback --prefix app/ --to 2999-01-01"), "FUTURE_REVISION");
  assert.is(await failure("log --since 2999-01-01"), "FUTURE_REVISION");
  assert.is(await failure("rollback --prefix app/ --to 2001-01-01"), "COMPACTED");
  assert.match(await output(`compact ${changes[1]!.time}`), `can be read is ${changes[1]!.revision}\n`);
  assert.is(await failure(`get app/port --at ${changes[0]!.time}`), "COMPACTED");
  const undo = await as("root", `rollback --prefix app/ --undo ${changes[1]!.time}`, 4);
  assert.match(undo.stderr, "has been compacted");
  assert.match((await as("root", "log --since 1h")).stderr, "compacted");
  assert.is(await output("count --prefix app/"), "2\n");
});

test.run();
