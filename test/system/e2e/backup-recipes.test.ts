/** Runs the manual's commands that restore a prefix, encrypt a backup and remove a secret, with the built programs. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { KvClient } from "../../../src/kv/index.ts";
import { withLocalServer } from "../../support/local-server.ts";
import { commandsUnder } from "../../support/manual.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { isInstalled } from "../../support/program.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { Shell } from "../../support/shell.ts";

interface Session {
  readonly kv: KvClient;
  /** Runs commands in bash, and checks the exit code of the last. */
  run(commands: string, exitCode?: number): Promise<string>;
  bytesOf(file: string): Buffer;
}

function withSession(body: (session: Session) => Promise<void>): Promise<void> {
  return withLocalServer(async ({ kv, addresses }) => {
    const directory = scratchDirectory();
    const shell = new Shell(directory);
    const run = async (commands: string, exitCode = 0) => {
      const output = await shell.run(`${commands}\nexit_code=$?`, 100_000);
      assert.is(await shell.run("echo $exit_code"), `${exitCode}\n`, shell.stderr);
      return output;
    };
    try {
      await shell.run(`export SUNDIAL_SERVERS=${addresses}`);
      await body({ kv, run, bytesOf: (file) => readFileSync(join(directory, file)) });
    } finally {
      await shell.end("KILL");
    }
  });
}

async function contents(kv: KvClient): Promise<string[]> {
  return (await kv.range({ prefix: "" })).pairs.map(({ key, value }) => `${key}=${value}`);
}

test("one prefix is restored from a backup", () =>
  withSession(async ({ kv, run }) => {
    const [pipeline, withDeletion] = commandsUnder("Restoring one prefix", "operations/restore.md");
    await kv.put("cfg/port", "old");
    await kv.put("other", "old");
    await run("kv_client snapshot save backup.sundial");
    for (const key of ["cfg/port", "cfg/later", "other"]) await kv.put(key, "new");
    await run(pipeline!);
    assert.equal(await contents(kv), ["cfg/later=new", "cfg/port=old", "other=new"]);
    await run(withDeletion!);
    assert.equal(await contents(kv), ["cfg/port=old", "other=new"]);
  }));

testThatNeeds(
  lackOf(isInstalled("age", ["--version"]) ? [] : ["age"]),
  "an encrypted backup is saved, survives a failed run, and restores a prefix",
  () =>
    withSession(async ({ kv, run, bytesOf }) => {
      const [createKey, save, restore] = commandsUnder("Encrypted backups", "operations/backup.md");
      await kv.put("cfg/password", "swordfish");
      await run(`${createKey}${save}`);
      assert.not.ok(bytesOf("backup.sundial.age").includes("swordfish"));
      await run(save!.replace("snapshot save", "snapshot save --no-such-option"), 2);
      await kv.delete("cfg/password");
      assert.match(await run(restore!), "good: standard input: revision 1, 1 key");
      assert.equal(await contents(kv), ["cfg/password=swordfish"]);
    }),
);

test("a secret leaves the history, and the backup without history lacks it at once", () =>
  withSession(async ({ kv, run, bytesOf }) => {
    await kv.put("app/password", "swordfish");
    await kv.put("app/user", "annabel");
    await run(commandsUnder("If a secret was stored by mistake", "operations/security.md")[0]!);
    await run("kv_client get app/password --at 1", 4);
    const backup = bytesOf("clean.sundial");
    assert.equal([backup.includes("annabel"), backup.includes("swordfish")], [true, false]);
  }));

test("the built program finds the parsers of configuration files", () =>
  withSession(async ({ kv, run }) => {
    await run(
      `echo 'a: 007' | kv_client import --format=yaml && echo '{"b":1.10}' | kv_client import --format=json`,
    );
    assert.equal(await contents(kv), ['.sundial-types={"a":"unquoted"}', "a=007", "b=1.10"]);
  }));

test.run();
