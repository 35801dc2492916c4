/** kv_client snapshot backup: one job does not delete or hide the backups of another. */
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join, relative } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { decodeHeader, encodeHeader, HEADER_BYTES } from "../../../src/kv/snapshot-file/header.ts";
import { type LocalServer, withLocalServer } from "../../support/local-server.ts";
import { runKvClient } from "../../support/run-kv-client.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

class BackupDirectory {
  readonly path: string;
  /** The standard error of the last run. */
  stderr = "";
  private readonly server: LocalServer;

  constructor(server: LocalServer, path: string = scratchDirectory()) {
    this.server = server;
    this.path = path;
  }

  /** Changes the store before each of `runs` backups, and returns their names. */
  async backUp(runs: number, ...flags: readonly string[]): Promise<string[]> {
    const names: string[] = [];
    for (let run = 0; run < runs; run++) {
      await this.server.kv.add("counter", 1);
      const args = ["--timeout=60s", "--output=json", "snapshot", "backup", this.path, ...flags];
      const { exitCode, stdout, stderr } = await runKvClient(this.server, args);
      assert.is(exitCode, 0, stderr);
      this.stderr = stderr;
      names.push(basename(JSON.parse(stdout).file));
    }
    return names;
  }

  assertHas(names: readonly string[]): void {
    const backups = readdirSync(this.path).filter((name) => name.endsWith(".sundial"));
    assert.equal(backups.sort(), names.toSorted());
  }
}

test("backups without history neither delete the full backups nor count against them", () =>
  withLocalServer(async (server) => {
    const directory = new BackupDirectory(server);
    const full = await directory.backUp(3, "--keep=3");
    const small = await directory.backUp(3, "--keep=2", "--without-history");
    directory.assertHas([...full, ...small.slice(1)]);
    const next = await directory.backUp(1, "--keep=3");
    directory.assertHas([...full.slice(1), ...small.slice(1), ...next]);
    const last = await directory.backUp(2, "--keep=3");
    directory.assertHas([...next, ...last]);
  }));

test("a full backup of a partly compacted store has history", () =>
  withLocalServer(async (server) => {
    const directory = new BackupDirectory(server);
    await directory.backUp(2, "--keep=1");
    await server.kv.compact((await server.kv.put("a", "b")).revision);
    const full = await directory.backUp(1, "--keep=1");
    directory.assertHas([...full, ...(await directory.backUp(1, "--keep=1", "--without-history"))]);
  }));

test("a run without --keep keeps as many backups as the earlier runs", () =>
  withLocalServer(async (server) => {
    const directory = new BackupDirectory(server);
    const record = join(directory.path, ".sundial-keep");
    const names = await directory.backUp(8);
    directory.assertHas(names.slice(-7));
    names.push(...(await directory.backUp(1, "--keep=10")));
    const small = await directory.backUp(1, "--keep=1", "--without-history");
    rmSync(join(directory.path, small[0]!));
    names.push(...(await directory.backUp(3)));
    directory.assertHas(names.slice(-10));
    assert.match(directory.stderr, "keeps 10 backups, as in earlier runs");

    writeFileSync(record, "many");
    names.push(...(await directory.backUp(1)));
    directory.assertHas(names.slice(-11));
    assert.match(directory.stderr, /no backup was deleted, because .*sundial-keep is unusable/);

    // Release 0.5.0 leaves no record.
    rmSync(record);
    names.push(...(await directory.backUp(1)));
    directory.assertHas(names.slice(-11));

    await directory.backUp(1, "--keep=30");
    const lowered = await directory.backUp(1, "--keep=1");
    assert.equal(readdirSync(directory.path), lowered);
  }));

test("after a change of the cluster, the job warns that the old backups may be the only copy", () =>
  withLocalServer(async (server) => {
    const directory = new BackupDirectory(server);
    const [name] = await directory.backUp(1);
    const path = join(directory.path, name!);
    const bytes = readFileSync(path);
    const about = decodeHeader(bytes.subarray(0, HEADER_BYTES));
    const header = encodeHeader({ ...about, cluster: about.cluster + 1 });
    writeFileSync(path, Buffer.concat([header, bytes.subarray(HEADER_BYTES)]));
    directory.assertHas([name!, ...(await directory.backUp(1, "--keep=1"))]);
    assert.match(directory.stderr, new RegExp(`the cluster has changed.*may be the only copy.*${name}`));
    assert.not.match(directory.stderr, "delet");
  }));

test("the metric names the job's directory, and a shared metrics file gets a warning", () =>
  withLocalServer(async (server) => {
    const home = scratchDirectory();
    const file = join(home, "backup.prom");
    const first = new BackupDirectory(server, relative(".", join(home, "first")));
    await first.backUp(2, `--metrics-file=${file}`);
    assert.match(
      readFileSync(file, "utf8"),
      `\nsundial_backup_timestamp_seconds{directory="${home}/first"} `,
    );
    assert.is(first.stderr, "");
    const second = new BackupDirectory(server, join(home, 'a"b\\c\nd'));
    await second.backUp(1, `--metrics-file=${file}`);
    assert.match(readFileSync(file, "utf8"), String.raw`{directory="${home}/a\"b\\c\nd"} `);
    assert.match(second.stderr, "give each job its own --metrics-file");
  }));

test.run();
