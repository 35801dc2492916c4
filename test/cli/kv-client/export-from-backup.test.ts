import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { withLocalServer } from "../../support/local-server.ts";
import { type CommandResult, runKvClient } from "../../support/run-kv-client.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

/** Runs a command that must not call any server. */
function offline(args: readonly string[], stdin: Uint8Array = Buffer.alloc(0)): Promise<CommandResult> {
  const transport = () => assert.unreachable("a server was called") as never;
  return runKvClient({ addresses: ["127.0.0.1:1"], transport }, args, { stdin });
}

test("a backup exports what the cluster did, with or without its history", () =>
  withLocalServer(async (server) => {
    const { kv } = server;
    const online = (...args: string[]) => runKvClient(server, ["--timeout=60s", ...args]);
    const expiring = { ttlMs: 600_000 };
    await Promise.all(Array.from({ length: 1_100 }, (_, at) => kv.put(`many/${at}`, `${at}`)));
    await kv.put(Buffer.from("cfg/\xff", "latin1"), Buffer.of(0xff, 0));
    for (const name of ["deleted", "now-permanent", "expiring", "queue/0000000000000001"])
      await kv.put(`cfg/${name}`, "old", expiring);
    await kv.put("cfg/now-permanent", "new");
    await kv.delete("cfg/deleted");
    await kv.lock("cfg/lock", expiring);
    await online("mv", "--prefix", "many/10", "cfg/moved/");
    const directory = scratchDirectory();
    const whole = join(directory, "whole");
    const latest = join(directory, "latest");
    await online("snapshot", "save", whole);
    await online("snapshot", "save", latest, "--without-history");
    assert.match((await online("export")).stdout, '"ttlMs":600000,"isLock":true');
    for (const options of [
      [],
      ["--prefix=cfg/"],
      ["--prefix=cfg/", "--plain"],
      ["--prefix=cfg/", "--without-locks", "--exclude=moved"],
      ["--prefix=636667", "--hex"],
      ["--prefix=none/"],
      ["--prefix=none/", "--strict"],
      ["--exclude=deleted", "--strict"],
    ]) {
      const expected = await online("export", ...options);
      assert.equal(await offline(["export", `--from-backup=${whole}`, ...options]), expected);
      assert.equal(
        await offline(["export", "--from-backup", "-", ...options], readFileSync(latest)),
        expected,
      );
    }
    const tree = join(directory, "tree");
    await offline(["export", `--from-backup=${whole}`, "--prefix=cfg/now-", `--dir=${tree}`]);
    assert.is(readFileSync(join(tree, "permanent"), "utf8"), "new");
  }));

test("a damaged or truncated backup exports nothing, and a backup is not overwritten", () =>
  withLocalServer(async (server) => {
    for (const key of ["a", "b", "c"]) await server.kv.put(key, "value");
    const directory = scratchDirectory();
    const backup = join(directory, "backup");
    await runKvClient(server, ["--timeout=60s", "snapshot", "save", backup]);
    const bytes = readFileSync(backup);
    const broken = [Buffer.concat([bytes, bytes])];
    for (let at = 0; at < bytes.length; at += 17)
      broken.push(bytes.subarray(0, at), Buffer.from(bytes.with(at, bytes[at]! ^ 1)));
    for (const input of broken) {
      const { exitCode, stdout, stderr } = await offline(["export", "--from-backup=-"], input);
      assert.equal([exitCode, stdout], [1, ""]);
      assert.match(stderr, "standard input, byte ");
    }
    for (const output of [join(directory, "file"), `--dir=${join(directory, "tree")}`])
      assert.is((await offline(["export", "--from-backup=-", output], bytes.subarray(0, -1))).exitCode, 1);
    for (const other of [backup, "--at=1", "--serializable"])
      assert.is((await offline(["export", `--from-backup=${backup}`, other])).exitCode, 2);
    assert.equal([readdirSync(directory), readFileSync(backup)], [["backup"], bytes]);

    const status = await offline(["snapshot", "status", "-"], bytes);
    assert.match(status.stdout, "good: standard input: revision 3, 3 keys");
    assert.is((await offline(["snapshot", "status", "-"], bytes.subarray(0, -1))).exitCode, 1);
  }));

test("an encrypted, compressed or archived file is reported as such", async () => {
  for (const [bytes, cause] of [
    [Buffer.from("age-encryption.org/v1\n-> X25519 "), /encrypted with age; decrypt/],
    [Buffer.from("-----BEGIN AGE ENCRYPTED FILE-----\n"), /encrypted with age; decrypt/],
    [gzipSync("sundsnap"), /gzip file; decompress/],
    [Buffer.from(`${"backup".padEnd(257, "\0")}ustar\0`), /tar archive; extract/],
  ] as const) {
    for (const line of ["export --from-backup -", "snapshot status -", "import -", "import --format=env -"]) {
      const { exitCode, stdout, stderr } = await offline(line.split(" "), bytes);
      assert.match(stderr, cause, line);
      assert.equal([exitCode, stdout], [line.startsWith("import") ? 2 : 1, ""], line);
    }
  }
});

test.run();
