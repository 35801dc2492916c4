// test-limit-ms: 300000

import { once } from "node:events";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { buildServerProgram } from "../../src/cli/kv-server/program.ts";
import { SERVER_OPTIONS } from "../../src/embedded/flags.ts";
import {
  EmbeddedServerError,
  type ServerLogEntry,
  startCluster,
  startServer,
} from "../../src/embedded/index.ts";
import { reservePort } from "../../src/embedded/reserved-port.ts";
import { KvClient, KvDeniedError } from "../../src/kv/index.ts";
import { type HostPort, tcpTransport } from "../../src/oncrpc/index.ts";
import { KV_SERVER, start } from "../support/child-programs.ts";
import { eventually } from "../support/eventually.ts";
import { failureOfClass } from "../support/failure.ts";
import { runKvClient } from "../support/run-kv-client.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";

const PATIENT = { timeoutMs: 60_000 };
const opened: { close(): unknown }[] = [];

async function closedAfterTest<T extends { close(): unknown }>(starting: Promise<T>): Promise<T> {
  const started = await starting;
  opened.push(started);
  return started;
}

test.after.each(async () => {
  for (const resource of opened.splice(0).reverse()) await resource.close();
});

async function assertRejects(promise: Promise<unknown>, code: string, text: string = ""): Promise<void> {
  const error = await failureOfClass(EmbeddedServerError, promise);
  assert.is(error.code, code, error.message);
  assert.match(error.message, text);
}

test("a cluster survives the loss of its leader, and has no leader without a quorum", async () => {
  const errors: Error[] = [];
  const cluster = await closedAfterTest(startCluster({ onError: (error) => errors.push(error) }));
  const kv = cluster.client(PATIENT);
  await kv.put("a", "b");
  const first = await cluster.leader();
  await first.kill();
  const second = await cluster.leader();
  assert.is.not(second.id, first.id);
  assert.is((await kv.get("a"))?.value.toString(), "b");

  await cluster.servers.find((server) => server !== first && server !== second)!.stop();
  await assertRejects(cluster.leader({ timeoutMs: 100 }), "TIMEOUT", `server ${first.id} is down`);
  await Promise.all([first.restart(), first.restart()]);
  assert.is((await first.client(PATIENT).get("a"))?.value.toString(), "b");

  await Promise.all([
    assertRejects(cluster.leader(), "CLOSED"),
    assertRejects(first.restart(), "CLOSED"),
    cluster.close(),
  ]);
  await assertRejects(first.restart(), "CLOSED");
  assert.throws(() => cluster.client(), /close/);
  assert.ok(cluster.servers.every(({ pid }) => pid === undefined));
  assert.equal(errors, []);
});

test("a server reports its log and its end, locks its directory, and keeps its data", async () => {
  const dataDir = scratchDirectory();
  const log: ServerLogEntry[] = [];
  const errors: EmbeddedServerError[] = [];
  const server = await closedAfterTest(
    startServer({
      dataDir,
      peers: undefined,
      onLog: (entry) => log.push(entry),
      onError: (error) => errors.push(error),
    }),
  );
  await server.client(PATIENT).put("a", "b");
  await assertRejects(startServer({ dataDir }), "IN_USE", dataDir);
  const port = Number(server.address.split(":")[1]);
  await assertRejects(startServer({ dataDir: scratchDirectory(), port }), "CANNOT_LISTEN", String(port));
  process.kill(server.pid!, "SIGKILL");
  assert.is((await eventually("onError", () => errors[0])).code, "KILLED");
  assert.is(server.error, errors[0]);
  assert.ok(log.some((entry) => entry.event === "listening" && entry.server === 1));

  const reopened = await closedAfterTest(startServer({ dataDir }));
  assert.is(reopened.address, server.address);
  assert.is((await reopened.client(PATIENT).get("a"))?.value.toString(), "b");
  const warnings: Error[] = [];
  process.on("warning", (warning) => warnings.push(warning));
  process.kill(reopened.pid!, "SIGKILL");
  await eventually("a warning takes the place of onError", () =>
    warnings.find(({ message }) => message.includes("has stopped") && message.includes("SIGKILL")),
  );
});

test("an embedded server forms a cluster with a standalone server, and reports its removal", async () => {
  const ports = [await reservePort(), await reservePort()] as const;
  opened.push(...ports.map(({ release }) => ({ close: release })));
  const peers = ports.map(({ port }) => `localhost:${port}`);
  const server = await closedAfterTest(
    startServer({ id: "auto", port: ports[1].port, peers, dataDir: scratchDirectory() }),
  );
  const flags = ["--id=1", `--port=${ports[0].port}`, `--peers=${peers}`, `--data-dir=${scratchDirectory()}`];
  const standalone = start([process.execPath, KV_SERVER, ...flags]);
  const kv = new KvClient({ servers: [peers[0]!], ...PATIENT });
  try {
    await server.client(PATIENT).put("a", "b");
    assert.is((await kv.get("a"))?.value.toString(), "b");
    await eventually<unknown>("the removal", () => server.error ?? kv.cluster.removeMember(2));
    assert.is((await eventually("the error", () => server.error)).code, "REMOVED");
    assert.is(server.id, 2);
  } finally {
    kv.close();
    standalone.process.kill("SIGKILL");
    await standalone.ended;
  }
});

test("invalid options are rejected before anything is created", async () => {
  const dataDir = join(scratchDirectory(), "data");
  const cases: [object, string][] = [
    [{ datadir: "x" }, "unknown option datadir"],
    [{ toString: "x" }, "unknown option toString"],
    [{ insecure: "false" }, "insecure must be"],
    [{ port: Number.NaN }, "port must be"],
    [{ peers: [9001] }, "peers must be"],
    [{ peers: ["localhost:1"] }, "port is required"],
    [{ audit: "-" }, "audit must be"],
    [{ audit: "/dev/fd/1" }, "audit must be"],
    [{ port: 70_000 }, "--port"],
    [{ certs: join(dataDir, "missing") }, "missing"],
  ];
  for (const [options, text] of cases)
    await assertRejects(startServer({ dataDir, ...options }), "USAGE", text);
  assert.not.ok(existsSync(dataDir));
  await assertRejects(startCluster(3 as never), "USAGE", "object");
  await assertRejects(startCluster({ size: 0 }), "USAGE", "size");
  await assertRejects(startCluster({ size: 1, heartbeatMs: 900 }), "USAGE", "--heartbeat-ms=900");
});

test("startServer has an option for every flag that configures a running kv_server", () => {
  const flags = buildServerProgram(async () => {}).options.map((option) => option.attributeName());
  assert.equal(
    [...Object.keys(SERVER_OPTIONS), "version", "dev", "inspect", "salvage", "logFormat"].sort(),
    [...flags, "onLog", "onError"].sort(),
  );
});

test("the system does not choose a reserved port again", async () => {
  // Without a reservation, this many choices would contain about ten duplicates.
  const reserved = [];
  for (let count = 0; count < 400; count++) reserved.push(await reservePort());
  for (const { release } of reserved) release();
  assert.is(new Set(reserved.map(({ port }) => port)).size, reserved.length);
});

test("certs and transport apply even if the options inherit them, as an instance of a class does", async () => {
  const certs = join(scratchDirectory(), "missing");
  const inheriting = Object.assign(Object.create({ certs }), { dataDir: scratchDirectory() });
  assert.match(
    (await failureOfClass(EmbeddedServerError, closedAfterTest(startServer(inheriting)))).message,
    certs,
  );

  const server = await closedAfterTest(startServer({ dataDir: scratchDirectory() }));
  class Options {
    readonly timeoutMs = PATIENT.timeoutMs;
    static transports = 0;
    transport(address: HostPort) {
      Options.transports += 1;
      return tcpTransport(address);
    }
  }
  await server.client(new Options()).put("a", "b");
  assert.ok(Options.transports > 0);
});

test("with tls, a cluster restores a backup that has permissions, and shares no trust with the original", async () => {
  const backup = join(scratchDirectory(), "backup.sundial");
  const live = await closedAfterTest(startCluster({ size: 1, tls: { user: "ann", groups: ["ops"] } }));
  await live.client(PATIENT).put("a", "b");
  const { rights } = await live.client(PATIENT).access.list();
  assert.equal(
    rights.map(({ who }) => who),
    ["user:ann"],
  );
  for (const command of [
    "access grant group:ops admin",
    "access grant user:backup read a",
    `snapshot save ${backup}`,
  ]) {
    const { exitCode, stderr } = await runKvClient(live, [
      `--certs=${live.certs}`,
      "--timeout=60s",
      ...command.split(" "),
    ]);
    assert.is(exitCode, 0, stderr);
  }

  const drill = await closedAfterTest(startCluster({ size: 1, restore: backup, tls: { user: "backup" } }));
  assert.is((await drill.servers[0]!.client(PATIENT).get("a"))?.value.toString(), "b");
  await failureOfClass(KvDeniedError, drill.client(PATIENT).put("a", "c"));
  assert.match((await runKvClient(live, [`--certs=${drill.certs}`, "get", "a"])).stderr, "is not signed by");
  await drill.close();
  assert.not(existsSync(drill.certs!));

  const warned = once(process, "warning");
  await closedAfterTest(startCluster({ size: 1, restore: backup }));
  assert.match((await warned)[0].message, "the backup has permissions");
  await assertRejects(startCluster({ tls: { user: "" } }), "USAGE", "tls must be a user");
});

test.run();
