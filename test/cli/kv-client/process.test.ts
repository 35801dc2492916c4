import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvServiceBench } from "../../kv/native/support/kv-service-bench.ts";
import { FakeKvServer } from "../../support/fake-kv-server.ts";
import { loaderFlags } from "../../support/loader-flags.ts";
import { lackOfLinux, testThatNeeds } from "../../support/needs.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { until } from "../../support/until.ts";

const MAIN = new URL("../../support/kv-client-main.ts", import.meta.url);
/** The arguments with which Node runs it. */
const RUN_MAIN = [...loaderFlags(MAIN), fileURLToPath(MAIN)];

function start(args: readonly string[], servers?: string): ChildProcessWithoutNullStreams {
  const env = servers === undefined ? process.env : { ...process.env, SUNDIAL_SERVERS: servers };
  return spawn(process.execPath, [...RUN_MAIN, ...args], { env });
}

interface Ended {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

async function end(child: ChildProcessWithoutNullStreams): Promise<Ended> {
  let stdout = "";
  let stderr = "";
  child.stdout.on("data", (chunk: Buffer) => {
    stdout += chunk.toString();
  });
  child.stderr.on("data", (chunk: Buffer) => {
    stderr += chunk.toString();
  });
  const code = await new Promise<number | null>((resolve) => child.on("close", resolve));
  return { code, stdout, stderr };
}

let server: FakeKvServer;

test.before.each(() => {
  server = new FakeKvServer();
});

test.after.each(() => server.close());

test("over TCP: put prints OK and the nodes, get prints the value, and both processes end", async () => {
  const address = await server.listen();
  const put = await end(start([`--server=${address}`, "put", "mykey", "Hello World"]));
  assert.equal(put, { code: 0, stdout: "OK (replicated to 3 nodes)\n", stderr: "" });
  const get = await end(start([`--server=${address}`, "get", "mykey"]));
  assert.equal(get, { code: 0, stdout: "Hello World\n", stderr: "" });
  const none = await end(start(["get", "nokey", `--server=${address}`]));
  assert.equal(none, { code: 1, stdout: "", stderr: 'kv_client: key not found: "nokey"\n' });
});

test("servers come from SUNDIAL_SERVERS, and --server has precedence", async () => {
  const address = await server.listen();
  const fromEnv = await end(start(["put", "k", "v", "--no-wait"], address));
  assert.equal(fromEnv, { code: 0, stdout: "OK\n", stderr: "" });
  const fromOption = await end(start(["get", "k", `--server=${address}`], "localhost:1"));
  assert.equal(fromOption, { code: 0, stdout: "v\n", stderr: "" });
  const wrong = await end(start(["get", "k"], "nowhere"));
  assert.is(wrong.code, 2);
  assert.match(wrong.stderr, /SUNDIAL_SERVERS.*the port is missing/);
  // As compose files have it. Without a key it goes no further than that.
  const empty = await end(start(["get"], ""));
  assert.match(empty.stderr, /missing required argument 'key'/);
});

test("a value comes through a pipe in many pieces", async () => {
  const address = await server.listen();
  const child = start([`--server=${address}`, "put", "big", "-"]);
  const value = Buffer.alloc(1_000_000, "0123456789\n");
  child.stdin.end(value);
  assert.is((await end(child)).code, 0);
  assert.ok(value.equals(server.store.get(Buffer.from("big"))!.value));
});

test("when the reader of its output goes away (EPIPE) it ends without a word", async () => {
  const address = await server.listen();
  const value = new Uint8Array(100_000).fill(97);
  const noSession = { session: new Uint8Array(8), sequence: 0, condition: { when: 0 } } as const;
  for (let i = 0; i < 100; i++) server.store.put({ ...noSession, key: Buffer.from(`key-${i}`), value });
  server.pageSize = 5;
  const child = start([`--server=${address}`, "range"]);
  child.stdout.once("data", () => child.stdout.destroy());
  const { code, stderr } = await end(child);
  assert.equal([code, stderr], [0, ""]);
});

test("half a backup is none: when its reader goes away, exit code 74", async () => {
  const bench = new KvServiceBench();
  bench.fill(...Array.from({ length: 500 }, (_, i) => `${i}`.repeat(1000)));
  server.snapshots = bench.service;
  const child = start([`--server=${await server.listen()}`, "snapshot", "save", "-"]);
  child.stdout.once("data", () => child.stdout.destroy());
  const { code, stderr } = await end(child);
  assert.is(code, 74);
  assert.match(stderr, /^kv_client: the output could not be written: .* \((EPIPE|ECONNRESET)\)\n$/);
});

test("without any server: exit code 3, after the time that was given", async () => {
  const { code, stdout, stderr } = await end(start(["--server=127.0.0.1:1", "--timeout=1s", "get", "k"]));
  assert.equal([code, stdout], [3, ""]);
  assert.match(stderr, /^kv_client: no answer within .*127\.0\.0\.1:1: connection refused \(ECONNREFUSED\)/);
});

testThatNeeds(lackOfLinux(), "output that cannot be written: one line, and exit code 74", async () => {
  const address = await server.listen();
  const line = `"${process.execPath}" ${RUN_MAIN.join(" ")} --server=${address} put k v >/dev/full`;
  const { code, stdout, stderr } = await end(spawn("sh", ["-c", line]));
  assert.is(stdout, "");
  const problem = "the write was done, but its result could not be printed";
  assert.is(stderr, `kv_client: ${problem}: no space left on device (ENOSPC)\n`);
  assert.is(code, 74);
});

for (const signal of ["SIGINT", "SIGTERM"] as const) {
  test(`a snapshot that is being saved leaves nothing behind when ${signal} ends it, nor what kill -9 had left`, async () => {
    const directory = scratchDirectory();
    const address = await server.listen();
    const store = new KvServiceBench();
    store.fill(...Array.from({ length: 60 }, (_, at) => `a key of some length ${at}`));
    // The file is created after the first piece. The second piece never arrives.
    server.snapshots = {
      ...store.service,
      snapshotRead: (args, context) =>
        args.fromRevision === 1 ? store.service.snapshotRead(args, context) : new Promise(() => {}),
    };
    const beginSaving = async (): Promise<ReturnType<typeof start>> => {
      const file = join(directory, "backup");
      const saving = start([`--server=${address}`, "--timeout=60s", "snapshot", "save", file]);
      const unfinished = new RegExp(`^backup\\.part-${saving.pid}-[-0-9a-f]+$`);
      await until(() => unfinished.test(readdirSync(directory).join()), "only its own file exists");
      return saving;
    };
    const gone = await beginSaving();
    const killed = end(gone);
    gone.kill("SIGKILL");
    await killed;
    const child = await beginSaving();
    const ended = end(child);
    child.kill(signal);
    await ended;
    assert.is(child.signalCode, signal);
    assert.equal(readdirSync(directory), []);
  });
}

test("a directory as standard input is not an empty value", async () => {
  const command = [process.execPath, ...RUN_MAIN, "--server=127.0.0.1:25399", "put", "k", "-"];
  const { code, stderr } = await end(spawn("sh", ["-c", '"$@" < .', "sh", ...command]));
  assert.is(code, 2);
  assert.match(stderr, "directory");
});

test.run();
