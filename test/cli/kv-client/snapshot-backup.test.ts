/** kv_client snapshot backup: which files it writes, deletes and keeps. */
import {
  copyFileSync,
  existsSync,
  readdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { basename, join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { createFile } from "../../../src/cli/replace-file.ts";
import { decodeHeader, encodeHeader, HEADER_BYTES } from "../../../src/kv/native/snapshot-file/header.ts";
import { FakeCluster } from "../../support/fake-kv-server.ts";
import { type LocalServer, withLocalServer } from "../../support/local-server.ts";
import { runKvClient } from "../../support/run-kv-client.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

/** Changes the store, and returns the name of a new backup. */
async function backUp(server: LocalServer, directory: string, ...flags: readonly string[]): Promise<string> {
  await server.kv.add("counter", 1);
  const args = ["--timeout=60s", "--output=json", "snapshot", "backup", directory, ...flags];
  const { exitCode, stdout, stderr } = await runKvClient(server, args);
  assert.is(exitCode, 0, stderr);
  return basename(JSON.parse(stdout).file);
}

/** Returns a backup's name with another year. */
const inYear = (name: string, year: number): string => name.replace(/\d{4}/, String(year));

test("the newest backups are kept, and the metrics file has the time of the last", () =>
  withLocalServer(async (server) => {
    const directory = join(scratchDirectory(), "new", "backups");
    const metrics = join(scratchDirectory(), "backup.prom");
    const names: string[] = [];
    for (const flag of ["--without-history", "--without-history", `--metrics-file=${metrics}`])
      names.push(await backUp(server, directory, "--keep=2", flag));
    assert.equal(readdirSync(directory).sort(), names.slice(1).sort());
    for (const name of names.slice(1)) {
      assert.is(statSync(join(directory, name)).mode & 0o777, 0o600);
      assert.is((await runKvClient(server, ["snapshot", "status", join(directory, name)])).exitCode, 0);
    }
    const seconds = /^sundial_backup_timestamp_seconds (\d+)$/m.exec(readFileSync(metrics, "utf8"))![1];
    const time = new Date(Number(seconds) * 1_000).toISOString().replace(/[-:]|\.000/g, "");
    assert.match(names[2]!, new RegExp(`^backup-${time}-[0-9a-f]{12}\\.sundial$`));
  }));

test("only its own earlier backups of the same cluster are deleted, whatever their dates", () =>
  withLocalServer(async (server) => {
    const directory = scratchDirectory();
    const first = await backUp(server, directory);
    const bytes = readFileSync(join(directory, first));
    const about = decodeHeader(bytes.subarray(0, HEADER_BYTES));
    const withHeader = (changes: object): Buffer =>
      Buffer.concat([encodeHeader({ ...about, ...changes }), bytes.subarray(HEADER_BYTES)]);
    const foreign = {
      "backup.sundial": bytes,
      [`${first}.copy`]: bytes,
      "backup-20200101T000000Z-000000000000.sundial": bytes,
      [inYear(first, 2001)]: "notes",
      [inYear(first, 2002)]: withHeader({ cluster: about.cluster + 1 }),
      [inYear(first, 2003)]: withHeader({ appliedIndex: about.appliedIndex + 1_000 }),
    };
    for (const [name, content] of Object.entries(foreign)) writeFileSync(join(directory, name), content);
    symlinkSync("backup.sundial", join(directory, inYear(first, 2004)));
    // A clock that was wrong has dated this backup in the future.
    copyFileSync(join(directory, first), join(directory, inYear(first, 2999)));
    const kept = [await backUp(server, directory, "--keep=2"), await backUp(server, directory, "--keep=2")];
    assert.equal(
      readdirSync(directory).sort(),
      [...Object.keys(foreign), inYear(first, 2004), ...kept].sort(),
    );
  }));

test("a failed backup deletes nothing, and reports no success", () =>
  withLocalServer(async (server) => {
    const directory = scratchDirectory();
    const names = [await backUp(server, directory), await backUp(server, directory)];
    const metrics = join(directory, "backup.prom");
    const withoutSnapshots = new FakeCluster(1);
    const args = ["--timeout=50ms", "snapshot", "backup", directory, "--keep=1", `--metrics-file=${metrics}`];
    assert.is.not((await runKvClient(withoutSnapshots, args)).exitCode, 0);
    assert.equal(readdirSync(directory).sort(), names.sort());
    assert.not(existsSync(metrics));
    assert.is((await runKvClient(server, ["snapshot", "backup", directory, "--keep=0"])).exitCode, 2);
    assert.is((await runKvClient(server, ["snapshot", "backup", join(directory, names[0]!)])).exitCode, 74);
  }));

test("a file that fails its verification never gets a name", async () => {
  const directory = scratchDirectory();
  const damaged = new Error("damaged");
  const creating = createFile(
    join(directory, "backup"),
    (write) => write(Buffer.from("data")),
    () => Promise.reject(damaged),
  );
  assert.is(await creating.catch((error: unknown) => error), damaged);
  assert.equal(readdirSync(directory), []);
});

test.run();
