/** kv_client snapshot backup: which files it writes, deletes and keeps. */
import fs, {
  copyFileSync,
  existsSync,
  type NoParamCallback,
  readdirSync,
  readFileSync,
  type Stats,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { basename, join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { planRotation } from "../../../src/cli/kv-client/backup/rotation.ts";
import { createFile } from "../../../src/cli/replace-file.ts";
import { decodeHeader, encodeHeader, HEADER_BYTES } from "../../../src/kv/snapshot-file/header.ts";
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
    const seconds = /^sundial_backup_timestamp_seconds\{.*\} (\d+)$/m.exec(readFileSync(metrics, "utf8"))![1];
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

test("a metrics file that cannot be written does not fail a saved backup, so nothing retries it", () =>
  withLocalServer(async (server) => {
    const directory = scratchDirectory();
    const first = await backUp(server, directory);
    await server.kv.add("counter", 1);
    const flags = ["--keep=2", `--metrics-file=${join(directory, "missing", "backup.prom")}`];
    const { exitCode, stderr } = await runKvClient(server, ["snapshot", "backup", directory, ...flags]);
    assert.is(exitCode, 0);
    assert.match(stderr, /warning: .*backup\.prom could not be written/);
    assert.is(readdirSync(directory).length, 2);
    assert.ok(existsSync(join(directory, first)));
  }));

test("a run that cannot print its result adds and deletes nothing, even if the data is unchanged", () =>
  withLocalServer(async (server) => {
    const directory = scratchDirectory();
    const first = await backUp(server, directory);
    const stdout = { isTerminal: false, write: () => Promise.reject(new Error("full")) };
    const { exitCode } = await runKvClient(server, ["snapshot", "backup", directory, "--keep=1"], { stdout });
    assert.is(exitCode, 74);
    assert.equal(readdirSync(directory), [first]);
  }));

/** Runs `action` while syncing the chosen files or directories fails with ENOSPC. */
async function withFullDisk<T>(isFull: (synced: Stats) => boolean, action: () => Promise<T>): Promise<T> {
  const { fsync } = fs;
  const full = Object.assign(new Error("full"), { code: "ENOSPC", syscall: "fsync" });
  const failing = (fd: number, done: NoParamCallback) =>
    isFull(fs.fstatSync(fd)) ? done(full) : fsync(fd, done);
  Object.assign(fs, { fsync: failing });
  syncBuiltinESMExports();
  try {
    return await action();
  } finally {
    Object.assign(fs, { fsync });
    syncBuiltinESMExports();
  }
}

test("a full disk adds and deletes nothing, and the error names the backups of other clusters", () =>
  withLocalServer(async (server) => {
    const directory = scratchDirectory();
    const own = await backUp(server, directory);
    await server.kv.add("counter", 1);
    const fail = async (isFull: (synced: Stats) => boolean): Promise<string> => {
      const before = readdirSync(directory).sort();
      const args = ["snapshot", "backup", directory, "--keep=1"];
      const { exitCode, stderr } = await withFullDisk(isFull, () => runKvClient(server, args));
      assert.is(exitCode, 74);
      assert.equal(readdirSync(directory).sort(), before);
      return stderr;
    };
    // The directory is synced after the new backup has got its name.
    assert.match(
      await fail((synced) => synced.ino === statSync(directory).ino),
      /ENOSPC.*free space for one more backup/,
    );
    const bytes = readFileSync(join(directory, own));
    const about = decodeHeader(bytes.subarray(0, HEADER_BYTES));
    const other = join(directory, inYear(own, 2001));
    const header = encodeHeader({ ...about, cluster: about.cluster + 1 });
    writeFileSync(other, Buffer.concat([header, bytes.subarray(HEADER_BYTES)]));
    assert.match(
      await fail((synced) =>
        readdirSync(directory).some((name) => statSync(join(directory, name)).ino === synced.ino),
      ),
      `take ${bytes.length} bytes; they may be the only copy of their data, so enlarge the volume or move them to another: ${other}\n`,
    );
  }));

test("of two overlapping runs that save the same data, only one deletes the other's backup", () =>
  withLocalServer(async (server) => {
    const directory = scratchDirectory();
    const name = await backUp(server, directory);
    const earlier = join(directory, name);
    const later = join(directory, inYear(name, 2999));
    copyFileSync(earlier, later);
    const about = decodeHeader(readFileSync(earlier).subarray(0, HEADER_BYTES));
    assert.equal((await planRotation(directory, { path: earlier, about }, 1)).outdated, []);
    assert.equal((await planRotation(directory, { path: later, about }, 1)).outdated, [earlier]);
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
