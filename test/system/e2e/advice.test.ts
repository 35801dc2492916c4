/** A command in a message can be pasted into a shell, and then reaches the cluster that the message is about. */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { withClusterFlags } from "../../../src/cli/kv-client/advice.ts";
import { ROOT, run } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { withCluster } from "../../support/real-cluster.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

/** The commands that work on local files, and so need no flags. */
const LOCAL =
  /^(?:cert(?! revoke)|context|snapshot status|access grants|itself|is|an|txn|mount|export|lock|run)\b/;

function paste(line: string) {
  return run(["sh", "-c", line], {
    env: { ...process.env, PATH: `${join(ROOT, "bin")}:${process.env["PATH"]}` },
  });
}

/** Returns the commands that the strings of the source name, without the help texts. */
function commandsInMessages(): string[] {
  const files = readdirSync(join(ROOT, "src"), { recursive: true, encoding: "utf8" }).filter(
    (file) => file.endsWith(".ts") && !/definitions|program\.ts|gen\/|completion/.test(file),
  );
  const code = files.map((file) =>
    readFileSync(join(ROOT, "src", file), "utf8").replace(/^\s*(?:\/?\*|\/\/).*$/gm, ""),
  );
  const named = code
    .join("\n")
    .matchAll(/\bkv_client ((?:cert|member|access|snapshot|bench) [a-z][a-z-]+|[a-z]+)/g);
  return [...new Set(Array.from(named, ([, command]) => command!))].filter((command) => !LOCAL.test(command));
}

test("every command that a message names exists, and gets the flags of the cluster", () =>
  withCluster({ size: 1 }, async (cluster) => {
    const flag = `--server=${cluster.addresses[0]}`;
    const commands = commandsInMessages();
    assert.ok(commands.includes("member remove"));
    for (const command of commands) {
      const line = withClusterFlags(`kv_client ${command}`, [flag]);
      assert.is(line, `kv_client ${flag} ${command}`);
      // These need arguments that the user must choose, or run for a long time.
      const isComplete =
        !/^(?:member (?!list)|access(?! list)|cert|snapshot|rollback|bench|compact|range)/.test(command);
      // In `bench put`, put is an argument, and --help is rejected after an argument.
      const help = `${line.replace(/ bench put$/, " bench")} --help`;
      const { code, stderr } = await paste(isComplete ? line : help);
      assert.is(code, 0, `${line}: ${stderr}`);
    }
  }));

test("the summary of status repeats --server in its advice", () =>
  withCluster({ size: 3 }, async (cluster) => {
    await cluster.servers[2]!.kill("SIGKILL");
    const flag = `--server=${cluster.addresses.join()}`;
    const stderr = await eventually("status advises a replacement", async () => {
      const { code, stderr } = await paste(`kv_client ${flag} status`);
      return code === 0 && stderr.includes("member remove") ? stderr : undefined;
    });
    assert.match(stderr, `(kv_client ${flag} member remove)`);
  }));

test("advice for an administrator names the servers, but not the denied user's certificate", () => {
  const advice = "an administrator can allow this with: kv_client";
  assert.is(
    withClusterFlags(`${advice} access grant user:ann admin`, ["--server=db1:9001", "--certs=ann"]),
    `${advice} --server=db1:9001 access grant user:ann admin`,
  );
});

test("a key that looks like advice stays as it is", () => {
  const message = 'the key "a \\" kv_client status" has changed';
  assert.is(withClusterFlags(message, ["--context=prod"]), message);
});

test("the advice for reversing an import or a rollback restores the keys", () =>
  withCluster({ size: 1 }, async (cluster) => {
    const kv = cluster.client();
    const prefix = "ann's $HOME/";
    const values = async () => (await kv.range({ prefix: "" })).pairs.map(({ value }) => String(value));
    const reverse = async ({ stderr }: { stderr: string }) => {
      const result = await paste(/of this run, .*?: (.*)/.exec(stderr)![1]!);
      assert.is(result.code, 0, result.stderr);
      return result;
    };
    await kv.put(`${prefix}a`, "old");
    const tree = join(scratchDirectory(), "tree");
    mkdirSync(tree);
    writeFileSync(join(tree, "a"), "new");
    const undone = await reverse(await cluster.kvClient("import", tree, `--prefix=${prefix}`));
    assert.equal(await values(), ["old"]);
    await reverse(undone);
    assert.equal(await values(), ["new"]);

    const file = join(tree, "..", "export.jsonl");
    await cluster.kvClient("export", file, `--prefix=${prefix}`);
    await kv.put(`${prefix}a`, "newer");
    const restored = await cluster.kvClient("import", file);
    assert.match(restored.stderr, "--prefix=ann");
    await reverse(restored);
    assert.equal(await values(), ["newer"]);

    // These files need several transactions, whose reversal could discard another client's write. Its advice only shows that.
    for (let file = 0; file < 4; file++) writeFileSync(join(tree, `large${file}`), "x".repeat(900_000));
    const imported = await cluster.kvClient("import", tree, `--prefix=${prefix}`);
    assert.match(imported.stderr, " --to ");
    await kv.put(`${prefix}theirs`, "kept");
    assert.match((await reverse(imported)).stdout, "5 would be deleted");
    assert.is(String((await kv.get(`${prefix}theirs`))?.value), "kept");
  }));

test.run();
