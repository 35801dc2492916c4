/** The commands of a user who may use `ann/`, except for some levels below it. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { HttpCaller } from "../../support/http-api.ts";
import { PATIENT, startHttpCluster } from "../../support/http-cluster.ts";
import type { RealCluster } from "../../support/real-cluster.ts";
import { type CommandResult, runKvClient } from "../../support/run-kv-client.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { tenantCerts } from "../../support/tenants.ts";

let cluster: RealCluster;
let ports: readonly number[];

async function as(user: "root" | "ann", line: string, exitCode = 0): Promise<CommandResult> {
  const args = ["--timeout=60s", `--certs=${await tenantCerts(user)}`, ...line.split(" ")];
  const result = await runKvClient({ addresses: cluster.addresses }, args);
  assert.is(result.exitCode, exitCode, `${line}: ${result.stdout}${result.stderr}`);
  return result;
}

async function lines(user: "root" | "ann", line: string): Promise<string[]> {
  return (await as(user, line)).stdout.trimEnd().split("\n");
}

const KEYS = ["ann/a", "ann/db/host", "ann/db/secrets/pw", "ann/db/user", "ann/secrets/pw", "ann/z"];

test.before(async () => {
  const flags = [...PATIENT, `--certs=${await tenantCerts("localhost")}`];
  ({ cluster, ports } = await startHttpCluster(1, flags, await tenantCerts("root")));
  for (const key of KEYS) await as("root", `put ${key} old`);
  await as("root", "access grant user:root admin");
  await as("root", "access grant user:ann read,write ann/");
  await as("root", "access deny user:ann read,write ann/secrets/");
  await as("root", "access deny user:ann read,write ann/db/secrets/");
});

test.after(async () => {
  await cluster.stop();
});

test("du counts only the keys that the user may read, and reports that it left some out", async () => {
  const sums = async (user: "root" | "ann", prefix: string, exitCode: number): Promise<unknown> => {
    const { stdout, stderr } = await as(user, `-o json du ${prefix}`.trim(), exitCode);
    const { keys, isComplete, levels } = JSON.parse(stdout);
    assert.is(/you may not read/.test(stderr), !isComplete);
    return [keys, isComplete, levels.map(({ level }: { level: string }) => level)];
  };
  assert.equal(await sums("root", "ann/", 0), [6, true, ["ann/db/", "ann/secrets/"]]);
  assert.equal(await sums("ann", "ann/", 6), [4, false, ["ann/db/"]]);
  assert.equal(await sums("ann", "", 6), [4, false, ["ann/"]]);
  assert.equal(await sums("ann", "ann/db/h", 0), [1, true, []]);
  for (const prefix of ["ann/secrets/", "bob/"]) assert.is((await as("ann", `du ${prefix}`, 4)).stdout, "");
});

test("a denial names the keys that were typed, and those that the user may use", async () => {
  for (const [line, typed, verb, prefix] of [
    ["range b/", '"b/" to the end', "read", "''"],
    ["ls bob/", '"bob/"...', "read", "bob/"],
    ["put bob/x 1", '"bob/x"', "write", "bob/x"],
  ] as const) {
    const { stderr } = await as("ann", line, 4);
    assert.match(stderr, `requires permission to ${verb} ${typed};`);
    assert.match(stderr, `; you may ${verb} "ann/"...; an administrator can allow this with: `);
    assert.match(
      stderr,
      new RegExp(`: kv_client (--server=\\S+ )?access grant user:ann ${verb} ${prefix}\n`),
    );
  }
});

test("a denial names the denied range", async () => {
  const commands = [
    "ls ann/",
    "export --prefix ann/",
    "count --prefix ann/",
    "rollback --prefix ann/ --to 1",
  ];
  for (const line of commands)
    assert.match((await as("ann", line, 4)).stderr, 'a denial forbids user:ann to read "ann/secrets/"...');
  assert.match((await as("ann", "put ann/secrets/x 1", 4)).stderr, 'to write "ann/secrets/"...');
  assert.match((await as("ann", "range ann/z bob", 4)).stderr, 'to read "ann/z" to "bob";');
  const { stderr } = await as("ann", "-o json export --prefix ann/ --exclude db/secrets", 4);
  assert.is(JSON.parse(stderr).status, "DENIED");
  assert.not.match(stderr, 'ann/db/secrets/\\"...');
});

test("a pattern that excludes only a part of a denied range does not hide the denial", async () => {
  for (const pattern of ["pw", "secrets?", "secret"])
    await as("ann", `export --prefix ann/ --exclude ${pattern}`, 4);
  await as("ann", "export --prefix ann/secrets/ --exclude secrets", 4);
});

test("ls --exclude lists the rest, and groups a level that a denial divides", async () => {
  assert.equal(await lines("ann", "ls ann/ --exclude secrets"), ["ann/a", "ann/db/", "ann/z"]);
  assert.equal(await lines("ann", "ls ann/ --exclude sec* --reverse --limit 2"), ["ann/z", "ann/db/"]);
  assert.equal(await lines("ann", "ls -R ann/db/ --exclude secrets --exclude host"), ["ann/db/user"]);
  assert.is((await lines("ann", "ls -l ann/ --exclude secrets"))[1], "-\t-\t-\t-\t-\tann/db/");
});

test("an import needs no permission for the keys that its export excluded", async () => {
  const home = scratchDirectory();
  await as("ann", `export --prefix ann/ --exclude secrets ${home}/file`);
  await as("ann", `export --prefix ann/ --exclude secrets --dir ${home}/tree`);
  for (const input of ["file", "tree"]) {
    await as("ann", "put ann/extra 1");
    const summary = await lines("ann", `import ${home}/${input} --prefix ann/ --delete-others`);
    assert.equal(summary, ["OK 0 written, 4 unchanged, 1 deleted"]);
  }
});

test("import, diff and rollback with --exclude leave the denied keys alone", async () => {
  const directory = join(scratchDirectory(), "cfg");
  mkdirSync(directory);
  writeFileSync(join(directory, "a"), "new");
  const sync = `-o json import ${directory} --prefix ann/ --exclude secrets --delete-others`;
  const reversals = [
    ({ revision }: Record<string, number>) => `--undo ${revision}`,
    ({ startRevision }: Record<string, number>) => `--to ${startRevision}`,
  ];
  for (const reversal of reversals) {
    const result = JSON.parse((await as("ann", sync)).stdout);
    assert.equal(await lines("root", "ls -R ann/"), ["ann/a", "ann/db/secrets/pw", "ann/secrets/pw"]);
    const differences = await lines(
      "ann",
      `-o json diff --prefix ann/ ${result.startRevision} --exclude secrets`,
    );
    assert.is(differences.length, 4);
    await as("ann", `rollback --prefix ann/ --exclude secrets ${reversal(result)}`);
    assert.equal(
      await lines("root", "range --prefix ann/"),
      KEYS.map((key) => `${key}\told`),
    );
  }
});

async function annOverHttp(): Promise<HttpCaller> {
  const certs = await tenantCerts("ann");
  const [ca, cert, key] = ["ca.crt", "client.crt", "client.key"].map((name) =>
    readFileSync(join(certs, name)),
  );
  return new HttpCaller(ports[0]!, { ca, cert, key });
}

test("an undo over HTTP is refused if it could miss a denied key, and a narrower one says that it may", async () => {
  const ann = await annOverHttp();
  const { revision } = JSON.parse((await as("root", "-o json del --prefix ann/db/")).stdout);
  for (const request of ["GET undo?", "POST undo?", "POST undo?prefix=ann/db/&"])
    assert.is(await ann.outcome(`${request}revision=${revision}`), "403 DENIED", request);
  assert.equal(await lines("root", "count --prefix ann/db/"), ["0"]);
  const { json } = await ann.ask(`POST undo?prefix=ann/db/host&revision=${revision}`);
  assert.equal([json.restored, json.otherKeys, json.mayHaveHiddenKeys], [[{ key: "ann/db/host" }], 1, true]);
});

test("an undo with readableOnly answers the same whether or not the revision changed a denied key", async () => {
  const ann = await annOverHttp();
  for (const selection of ["prefix=ann/&", ""])
    for (const deletion of ["del ann/z", "del --range ann/secrets/ ann/zz"]) {
      await as("root", "put ann/secrets/pw old");
      const { revision } = JSON.parse((await as("root", `-o json ${deletion}`)).stdout);
      const request = `POST undo?${selection}revision=${revision}`;
      assert.match((await ann.ask(request)).json.detail, "add readableOnly=true");
      assert.equal((await ann.ask(`${request}&readableOnly=true`)).json, {
        revision: revision + 1,
        restored: [{ key: "ann/z" }],
        deleted: [],
        skipped: [],
        otherKeys: 0,
        mayHaveHiddenKeys: true,
      });
    }
  await as("root", "get ann/secrets/pw", 1);
});

test("lease keys lists the keys that the user may read, and reports the others", async () => {
  const [id] = await lines("ann", "lease grant 1h");
  for (const key of ["ann/secrets/leased", "ann/leased"]) await as("root", `put ${key} 1 --lease=${id}`);
  assert.equal(await lines("root", `lease keys ${id}`), ["ann/leased", "ann/secrets/leased"]);
  const { stdout, stderr } = await as("ann", `lease keys ${id}`);
  assert.is(stdout, "ann/leased\n");
  assert.match(stderr, "the lease also has 1 key that you may not read");
  await as("ann", `lease revoke ${id}`);
  assert.match((await as("ann", `lease keys ${id}`, 1)).stderr, `there is no lease ${id}`);
});

test("a value that needs no mark needs no permission for the marks, and one that needs it is denied", async () => {
  await as("root", "access grant user:ann read,write shop/greeting");
  const importing = (value: unknown): string => {
    const path = join(scratchDirectory(), "values.json");
    writeFileSync(path, JSON.stringify({ greeting: value }));
    return `import ${path} --format json --add-prefix shop/`;
  };
  await as("ann", importing("hello"));
  await as("ann", importing("2041"), 4);
  assert.equal(await lines("root", "range --prefix shop/"), ["shop/greeting\thello"]);
});

test("marks that the user cannot read are not taken for missing ones", async () => {
  await as("root", "access grant user:ann read,write staging/tag");
  for (const key of ["staging/tag", "ann/typed/tag"]) await as("root", `put ${key} 1.10 --type=string`);
  assert.match((await as("ann", "put staging/tag 2 --type=number", 4)).stderr, "staging/.sundial-types");
  await as("ann", "put staging/tag 1.20");
  await as("ann", "cp staging/tag ann/typed/tag");
  const { stdout } = await as("root", "export --format=json --prefix=ann/typed/");
  assert.equal(JSON.parse(stdout), { tag: "1.20" });
});

test.run();
