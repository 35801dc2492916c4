import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { atDashes } from "../../../src/cli/kv-client/arguments/dashes.ts";
import { FakeCluster } from "../../support/fake-kv-server.ts";
import { type CommandResult, runKvClient } from "../../support/run-kv-client.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { until } from "../../support/until.ts";

async function filledCluster(): Promise<FakeCluster> {
  const cluster = new FakeCluster(1);
  for (const command of ["put a 1", "put user/1 Ann", "put b \\", "del user/1", "put a 2"])
    await runKvClient(cluster, command.split(" "));
  return cluster;
}

/** Runs the command until it asks for what will be: by then it has dealt with all that there was. */
async function watch(cluster: FakeCluster, ...args: string[]): Promise<CommandResult> {
  const [server] = cluster.servers;
  const { length } = server!.calls;
  const asksAgain = (): boolean =>
    server!.calls.slice(length).filter((call) => call === "KV_WATCH").length >= 2;
  const interrupt = until(asksAgain, "it asks again");
  return runKvClient(cluster, ["watch", ...args], { interrupt });
}

test("watch --from prints a line a change, and ends well when the user ends it", async () => {
  const cluster = await filledCluster();
  const lines = "put\t1\ta\t1\nput\t2\tuser/1\tAnn\nput\t3\tb\t\\\\\ndelete\t4\tuser/1\nput\t5\ta\t2\n";
  const { exitCode, stdout, stderr } = await watch(cluster, "--from", "1");
  assert.equal([exitCode, stdout, stderr], [0, lines, ""]);
  assert.is((await watch(cluster, "a", "--from=2")).stdout, "put\t5\ta\t2\n");
  assert.is(
    (await watch(cluster, "--prefix", "user/", "--from=1")).stdout,
    "put\t2\tuser/1\tAnn\ndelete\t4\tuser/1\n",
  );
  assert.is(
    (await watch(cluster, "61", "62", "--from=1", "--hex")).stdout,
    "put\t1\t61\t31\nput\t5\t61\t32\n",
  );
});

test("watch --with-state begins with what there is", async () => {
  const { stdout } = await watch(await filledCluster(), "--with-state");
  assert.is(stdout, "state\t5\ta\t2\nstate\t3\tb\t\\\\\n");
});

test("watch --output json: an object a line", async () => {
  const { stdout } = await watch(await filledCluster(), "user/1", "--from=1", "--output=json");
  const [put, deletion] = stdout
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line));
  assert.equal(put, {
    ...{ kind: "put", key: "user/1", value: "Ann", createRevision: 2, modRevision: 2, keyVersion: 1 },
  });
  assert.equal(deletion, { kind: "delete", key: "user/1", modRevision: 4 });
});

test("watch -- COMMAND runs it for each change, with all of it in variables and the value on its input", async () => {
  const cluster = await filledCluster();
  await runKvClient(cluster, ["put", "--hex", "00ff", "fe"]);
  const file = join(scratchDirectory(), "seen");
  const script = `echo "$SUNDIAL_KIND $SUNDIAL_REVISION \${SUNDIAL_KEY-none} \${SUNDIAL_VALUE-none} $SUNDIAL_KEY_BASE64 \${SUNDIAL_VALUE_BASE64-none} $(wc -c)" >> "$0"`;
  const { exitCode, stderr } = await watch(
    cluster,
    "--prefix",
    "",
    "--from=4",
    "--",
    "sh",
    "-c",
    script,
    file,
  );
  assert.equal([exitCode, stderr], [0, ""]);
  const seen = readFileSync(file, "utf8").replace(/ +/g, " ");
  assert.is(
    seen,
    "delete 4 user/1 none dXNlci8x none 0\nput 5 a 2 YQ== Mg== 1\nput 6 none none AP8= /g== 1\n",
  );
});

test("watch ends when its command fails, and says for which change", async () => {
  const cluster = await filledCluster();
  const failed = await runKvClient(cluster, ["watch", "a", "--from=1", "--", "sh", "-c", "exit 3"]);
  assert.equal(
    [failed.exitCode, failed.stderr],
    [1, 'kv_client: the command for "a" at revision 1 ended with exit code 3\n'],
  );
  const missing = await runKvClient(cluster, ["watch", "a", "--from=1", "--", "/no/such/command"]);
  assert.is(missing.exitCode, 2);
  assert.match(missing.stderr, /^kv_client: cannot run \/no\/such\/command: /);
});

test("watch refuses what makes no sense, and names the oldest revision where history is gone", async () => {
  const cluster = await filledCluster();
  for (const args of ["a b c", "a --prefix b", "b a", "--from=1 --with-state", "--from=0", "a --hex"])
    assert.is((await runKvClient(cluster, ["watch", ...args.split(" ")])).exitCode, 2, args);
  cluster.servers[0]!.oldest = 3;
  const { exitCode, stderr } = await runKvClient(cluster, ["watch", "--from=2"]);
  assert.is(exitCode, 4);
  assert.match(stderr, /the oldest revision that can be read is 3/);
});

test("-- stands before the command to run, or before a key that begins with a dash", () => {
  const split = (typed: string, hasPrefix: boolean = false): unknown => {
    const words = typed
      .replace(/--( |$)/, "")
      .split(" ")
      .filter(Boolean);
    const { keys, toRun } = atDashes(words, ["kv_client", "watch", ...typed.split(" ")], hasPrefix);
    return `${keys.join(" ")}|${toRun.join(" ")}`;
  };
  assert.is(split("a"), "a|");
  assert.is(split("a b -- run it"), "a b|run it");
  assert.is(split("-- -a"), "-a|");
  assert.is(split("-- -a -b -- run -- it"), "-a -b|run -- it");
  assert.is(split("-- run it", true), "|run it");
});

test.run();
