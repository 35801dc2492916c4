/** kv_client snapshot: what it writes, what it says, and what is left when something goes wrong. */
import { execFileSync } from "node:child_process";
import { lstatSync, readdirSync, readFileSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { decodeHeader, encodeHeader, HEADER_BYTES } from "../../../src/kv/snapshot-file/header.ts";
import { KvServiceBench } from "../../kv/native/support/kv-service-bench.ts";
import { FakeCluster } from "../../support/fake-kv-server.ts";
import { runKvClient } from "../../support/run-kv-client.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

const KEYS = Array.from({ length: 50 }, (_, at) => `key ${at}`);

function clusterWithStore(): FakeCluster {
  const cluster = new FakeCluster(1);
  const bench = new KvServiceBench();
  bench.fill(...KEYS, "key 0");
  cluster.servers[0]!.snapshots = bench.service;
  return cluster;
}

/** Writes the header of a backup that any snapshot of `clusterWithStore` may replace, and returns it. */
async function writeOlderBackup(path: string): Promise<Buffer> {
  const { stdoutBytes } = await runKvClient(clusterWithStore(), ["snapshot", "save", "-"]);
  const about = decodeHeader(stdoutBytes.subarray(0, HEADER_BYTES));
  writeFileSync(path, encodeHeader({ ...about, appliedIndex: about.appliedIndex - 1 }));
  return readFileSync(path);
}

test("save replaces the file as a whole, for its owner alone; status checks it and says the same", async () => {
  const cluster = clusterWithStore();
  const directory = scratchDirectory();
  const path = join(directory, "backup");
  await writeOlderBackup(path);
  const saved = await runKvClient(cluster, ["snapshot", "save", path]);
  const bytes = readFileSync(path);
  const hash = bytes.subarray(-32).toString("hex");
  const facts = `${path}: revision 51, 50 keys, ${bytes.length} bytes, hash ${hash}\n`;
  assert.equal([saved.exitCode, saved.stdout, saved.stderr], [0, `saved ${facts}`, ""]);
  assert.is(statSync(path).mode & 0o777, 0o600);
  assert.equal(readdirSync(directory), ["backup"]);

  const status = await runKvClient(cluster, ["snapshot", "status", path]);
  assert.equal([status.exitCode, status.stdout], [0, `good: ${facts}`]);
  const json = await runKvClient(cluster, ["snapshot", "status", path, "--output", "json"]);
  const expected = { file: path, revision: 51, keys: 50, bytes: bytes.length, hash };
  assert.equal(JSON.parse(json.stdout), { ...expected, featureLevel: 1, oldestRelease: "0.1.0" });
});

test("save --without-history leaves out earlier values, and nothing else beside the file", async () => {
  const cluster = clusterWithStore();
  const directory = scratchDirectory();
  const path = join(directory, "backup");
  await runKvClient(cluster, ["snapshot", "save", path]);
  const whole = statSync(path).size;
  const saved = await runKvClient(cluster, ["snapshot", "save", path, "--without-history"]);
  assert.match(saved.stdout, /revision 51, 50 keys/);
  assert.equal(readdirSync(directory), ["backup"]);
  // One value of 51 is gone, and the file says what is missing.
  assert.ok(statSync(path).size < whole, `${statSync(path).size} bytes after ${whole}`);
  const status = await runKvClient(cluster, ["snapshot", "status", path]);
  assert.equal([status.exitCode, status.stdout], [0, saved.stdout.replace("saved", "good:")]);
  const refused = await runKvClient(cluster, ["snapshot", "save", "-", "--without-history"]);
  assert.is(refused.exitCode, 2);
  assert.match(refused.stderr, /--without-history needs a file/);
});

test("save keeps a backup that is newer, of another cluster or unreadable, and replaces an older one", async () => {
  const { stdoutBytes } = await runKvClient(clusterWithStore(), ["snapshot", "save", "-"]);
  const about = decodeHeader(stdoutBytes.subarray(0, HEADER_BYTES));
  const cases: [old: Uint8Array, keptAs?: string][] = [
    [encodeHeader({ ...about, appliedIndex: about.appliedIndex + 1 }), "newer"],
    [encodeHeader({ ...about, appliedTerm: about.appliedTerm + 1, appliedIndex: 1 }), "newer"],
    [encodeHeader({ ...about, cluster: about.cluster + 1 }), "cluster"],
    [encodeHeader(about).fill(0xff, 20, 24), "unreadable"],
    [encodeHeader({ ...about, appliedIndex: about.appliedIndex - 1 })],
  ];
  for (const flags of [[], ["--without-history"]])
    for (const [old, keptAs] of cases) {
      const directory = scratchDirectory();
      const path = join(directory, "backup");
      writeFileSync(path, old);
      const { exitCode, stderr } = await runKvClient(clusterWithStore(), [
        "snapshot",
        "save",
        path,
        ...flags,
      ]);
      assert.is(exitCode, 0, stderr);
      const [, kept] = readdirSync(directory).sort();
      assert.is(kept?.split(/[.-]/)[1], keptAs);
      if (kept === undefined) continue;
      assert.match(stderr, kept);
      assert.ok(readFileSync(join(directory, kept)).equals(old));
    }
});

test("save changes no existing file other than the one that it was given", async () => {
  const { stdoutBytes } = await runKvClient(clusterWithStore(), ["snapshot", "save", "-"]);
  const about = decodeHeader(stdoutBytes.subarray(0, HEADER_BYTES));
  const cluster = about.cluster + 1;
  const path = join(scratchDirectory(), "backup");
  writeFileSync(path, encodeHeader({ ...about, cluster }));
  const others = [`${path}.whole`, `${path}.scratch`, `${path}.cluster-${cluster}-${about.revision}`];
  for (const other of others) writeFileSync(other, "precious");
  const saved = await runKvClient(clusterWithStore(), ["snapshot", "save", path, "--without-history"]);
  assert.is(saved.exitCode, 0, saved.stderr);
  for (const other of others) assert.is(readFileSync(other, "utf8"), "precious");
});

test("save - writes to standard output and nothing else there", async () => {
  const cluster = clusterWithStore();
  const path = join(scratchDirectory(), "backup");
  const { stdoutBytes, stderr } = await runKvClient(cluster, ["snapshot", "save", "-"]);
  writeFileSync(path, stdoutBytes);
  assert.match(stderr, /^saved standard output: revision 51, 50 keys/);
  assert.is((await runKvClient(cluster, ["snapshot", "status", path])).exitCode, 0);
});

test("when no snapshot is to be had, the old file stays and nothing else is left", async () => {
  const cluster = clusterWithStore();
  const directory = scratchDirectory();
  const path = join(directory, "backup");
  const old = await writeOlderBackup(path);
  const server = cluster.servers[0]!;
  server.faultOf.set("KV_SNAPSHOT_READ", { kind: "hang-up", isApplied: false });
  const args = ["snapshot", "save", path, "--timeout", "100ms"];
  const { exitCode, stderr } = await runKvClient(cluster, args);
  assert.is(exitCode, 3, stderr);
  assert.match(stderr, /^kv_client: no answer within /);
  assert.equal(readdirSync(directory), ["backup"]);
  assert.equal(readFileSync(path), old);
});

test("a file that cannot be written, and one that cannot be read, are told apart from one that is damaged", async () => {
  const cluster = clusterWithStore();
  const path = join(scratchDirectory(), "backup");
  const missing = join(path, "file");
  const unwritable = await runKvClient(cluster, ["snapshot", "save", missing]);
  const problem = "no such file or directory (ENOENT)";
  assert.equal(
    [unwritable.exitCode, unwritable.stderr],
    [74, `kv_client: ${missing} could not be written: ${problem}\n`],
  );
  const unreadable = await runKvClient(cluster, ["snapshot", "status", missing]);
  assert.equal(
    [unreadable.exitCode, unreadable.stderr],
    [2, `kv_client: ${missing} cannot be read: ${problem}\n`],
  );
  await runKvClient(cluster, ["snapshot", "save", path]);
  const bytes = readFileSync(path);
  bytes[100]! ^= 1;
  writeFileSync(path, bytes);
  const damaged = await runKvClient(cluster, ["snapshot", "status", path]);
  assert.equal(
    [damaged.exitCode, damaged.stderr],
    [1, `kv_client: ${path}, byte 76: the record of revision 1 is damaged: it fails its checksum\n`],
  );
});

test("a directory is no place to save to, and nothing is fetched for it", async () => {
  const directory = scratchDirectory();
  const { exitCode, stderr } = await runKvClient(clusterWithStore(), ["snapshot", "save", directory]);
  const example = join(directory, "backup.sundial");
  assert.equal(
    [exitCode, stderr],
    [2, `kv_client: ${directory} is a directory: name the file, as in "snapshot save ${example}"\n`],
  );
  assert.equal(readdirSync(directory), []);
});

test("a pipe is not replaced by a file, and of a link only what it leads to", async () => {
  const pipe = join(scratchDirectory(), "pipe");
  execFileSync("mkfifo", [pipe]);
  const refused = await runKvClient(clusterWithStore(), ["snapshot", "save", pipe]);
  assert.equal(
    [refused.exitCode, refused.stderr],
    [2, `kv_client: ${pipe} is not a regular file: to write to it, use "snapshot save - > ${pipe}"\n`],
  );
  assert.ok(statSync(pipe).isFIFO());
  const [link, file] = [`${pipe}.link`, `${pipe}.file`];
  const old = await writeOlderBackup(file);
  symlinkSync(file, link);
  assert.is((await runKvClient(clusterWithStore(), ["snapshot", "save", link])).exitCode, 0);
  assert.ok(lstatSync(link).isSymbolicLink());
  assert.ok(statSync(file).size > old.length);
});

test("snapshot wants to be told what to do", async () => {
  const { exitCode, stderr } = await runKvClient(new FakeCluster(1), ["snapshot", "save"]);
  assert.equal(
    [exitCode, stderr],
    [2, "kv_client: missing required argument 'file' (see kv_client snapshot save --help)\n"],
  );
});

test("a link that leads to no file yet stays, and the file is made where it leads", async () => {
  const directory = scratchDirectory();
  const link = join(directory, "latest");
  symlinkSync("monday", link);
  const { exitCode, stderr } = await runKvClient(clusterWithStore(), ["snapshot", "save", link]);
  assert.is(exitCode, 0, stderr);
  assert.ok(lstatSync(link).isSymbolicLink());
  assert.ok(lstatSync(join(directory, "monday")).isFile());
});

test.run();
