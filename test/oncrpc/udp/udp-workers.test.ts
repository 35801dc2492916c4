// test-budget-s: 40
/** UDP ports that several node:cluster workers listen on. This process is their primary. */
import { execFileSync } from "node:child_process";
import cluster, { type Address, type Worker } from "node:cluster";
import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";
import { chmodSync, copyFileSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type HostPort, RpcServer, RpcUdpClient } from "../../../src/oncrpc/index.ts";
import { descriptorOf } from "../../support/descriptor.ts";
import { echoCall, RANDOM_XID } from "../../support/echo-messages.ts";
import { ECHO, echoService } from "../../support/echo-service.ts";
import { eventually } from "../../support/eventually.ts";
import { loaderFlags } from "../../support/loader-flags.ts";
import { enterNamespaces } from "../../support/namespaces.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { bindUdpAsOtherUser, lackOfOtherUser, SOMEBODY_ELSE } from "../../support/other-user.ts";
import { RawDatagrams } from "../../support/raw-datagrams.ts";

const LACK = enterNamespaces();
const LACK_OF_USER = LACK ?? lackOfOtherUser();
const PROGRAM = new URL("./worker-program.ts", import.meta.url);
const HERE = { host: "127.0.0.1", port: 7000 };
const ANY = { host: "0.0.0.0", port: 7000 };
const AT_ONCE = new Uint8Array(0);
const HELD = Uint8Array.of(1);

const started: Worker[] = [];

/** Returns a path of the program that any user can read. The runner's bundle is in a private directory. */
function publicProgram(): string {
  if (PROGRAM.pathname.endsWith(".ts")) return fileURLToPath(PROGRAM);
  // This mount exists only in the namespaces of this test.
  execFileSync("mount", ["-t", "tmpfs", "-o", "mode=755", "tmpfs", "/run"]);
  copyFileSync(PROGRAM, "/run/worker.mjs");
  chmodSync("/run/worker.mjs", 0o644);
  return "/run/worker.mjs";
}

/** @param inherited  descriptors that the workers get from 4 on */
function fork(count: number, env = {}, inherited: number[] = [], uid?: number): Promise<Worker[]> {
  cluster.setupPrimary({
    exec: uid === undefined ? fileURLToPath(PROGRAM) : publicProgram(),
    execArgv: loaderFlags(PROGRAM),
    args: [],
    stdio: ["ignore", "inherit", "inherit", "ipc", ...inherited],
    uid: uid ?? process.getuid!(),
  });
  const workers = Array.from({ length: count }, () => cluster.fork(env));
  started.push(...workers);
  return Promise.all(workers.map((worker) => once(worker, "message").then(() => worker)));
}

async function ask(worker: Worker | undefined, ...command: unknown[]) {
  worker!.send(command);
  const [{ result }] = await once(worker!, "message");
  return result;
}

async function kill(worker: Worker | undefined) {
  if (worker!.isDead()) return;
  worker!.process.kill("SIGKILL");
  await once(worker!, "exit");
}

test.after.each(async () => void (await Promise.all(started.splice(0).map(kill))));

/** Makes a call from a new socket, and returns the worker that has answered. */
async function servingWorker(address: HostPort, data = AT_ONCE) {
  const client = new RpcUdpClient(address, { retransmission: { minMs: 20, maxMs: 20 } });
  const [id] = await client.call(ECHO, data).finally(() => client.close());
  return started.find((worker) => worker.id === id)!;
}

const nextServingWorker = (address: HostPort) =>
  eventually("a worker takes over", () => servingWorker(address));

const reports = (worker: Worker | undefined, field: string) =>
  eventually(`a worker reports ${field}`, async () => (await ask(worker, "report"))[field] > 0 || undefined);

async function bound(port: number): Promise<Socket> {
  const socket = createSocket("udp4");
  await once(socket.bind(port, HERE.host), "listening");
  return socket;
}

for (const place of [HERE, ANY, { host: "::", port: 0 }, { host: "localhost", port: 0 }]) {
  testThatNeeds(
    LACK,
    `workers share ${place.host} port ${place.port}, and take over from each other`,
    async () => {
      const workers = await fork(3);
      const addresses = await Promise.all(workers.map((worker) => ask(worker, "listen", place)));
      const [address] = addresses;
      assert.ok(address.port > 0);
      assert.equal(addresses, [address, address, address]);
      const at = place.host === "localhost" ? address : { host: HERE.host, port: address.port };

      await kill(await servingWorker(at));
      const second = await nextServingWorker(at);
      await ask(second, "close");
      const third = await nextServingWorker(at);
      assert.is.not(third, second);

      const [late] = await fork(1);
      assert.equal(await ask(late, "listen", place), address);
      await kill(third);
      assert.is(await nextServingWorker(at), late);
      await ask(late, "close");
      (await bound(address.port)).close();
    },
  );
}

testThatNeeds(
  LACK,
  "a retransmitted call runs once, on a bound port and on an inherited socket",
  async () => {
    const socket = await bound(7001);
    const forked = fork(3, {}, [descriptorOf(socket)]);
    socket.close();
    const workers = await forked;
    for (const place of [ANY, { fd: 4 }]) {
      const [{ port }] = await Promise.all(workers.map((worker) => ask(worker, "listen", place)));
      const caller = await RawDatagrams.open({ host: HERE.host, port });
      const replies = new Set<string>();
      for (let i = 0; i < 100; i++) replies.add(String(await caller.exchange(echoCall(RANDOM_XID, AT_ONCE))));
      caller.destroy();
      assert.is(replies.size, 1);
    }
    const all = await Promise.all(workers.map((worker) => ask(worker, "report")));
    assert.is(
      all.reduce((sum, { runs }) => sum + runs, 0),
      2,
    );

    // The other workers keep an inherited socket open, so not even the first call after a crash is refused.
    const at = { host: HERE.host, port: 7001 };
    const first = await servingWorker(at);
    await kill(first);
    const second = await servingWorker(at);
    await ask(
      workers.find((worker) => worker !== first && worker !== second),
      "close",
    );
    await ask(second, "close");
    (await eventually("all workers have closed the descriptor", () => bound(7001))).close();
  },
);

testThatNeeds(
  LACK,
  "a disconnected worker serves until it is idle, hands the port over and exits",
  async () => {
    const [first, second] = await fork(2);
    await ask(first, "listen", HERE);
    await ask(second, "listen", HERE);
    const slow = servingWorker(HERE, HELD);
    await reports(first, "duplicatesDropped");
    const exited = once(first!, "exit");
    first!.disconnect();
    await once(first!, "disconnect");
    assert.is(await servingWorker(HERE), first);
    first!.process.kill("SIGUSR2");
    assert.is(await slow, first);
    assert.equal(await exited, [0, null]);
    assert.is(await nextServingWorker(HERE), second);
  },
);

testThatNeeds(
  LACK,
  "disconnected workers exit, even if they stand by or have a call that never ends",
  async () => {
    const workers = await fork(2, { CLOSE_TIMEOUT_MS: 10 });
    for (const worker of workers) await ask(worker, "listen", HERE);
    const caller = await RawDatagrams.open(HERE);
    caller.send(echoCall(1, HELD));
    await reports(workers[0], "runs");
    caller.destroy();
    for (const worker of workers.toReversed())
      assert.equal(await once(worker.disconnect(), "exit"), [0, null]);
  },
);

testThatNeeds(
  LACK,
  "a port of another program is refused in every worker, and so is a worker's own",
  async () => {
    const workers = await fork(3);
    const other = new RpcServer({ services: [echoService()] });
    await other.listenUdp(HERE);
    for (const { code, message } of await Promise.all(workers.map((worker) => ask(worker, "listen", HERE)))) {
      assert.is(code, "LISTEN_FAILED");
      assert.match(message, "127.0.0.1:7000 (UDP): address already in use");
    }
    await other.close();
    for (const worker of workers) {
      assert.equal(await ask(worker, "listen", HERE), HERE);
      assert.is((await ask(worker, "listen", HERE)).code, "LISTEN_FAILED");
    }
    for (const place of [{ port: 65_536 }, { fd: 999 }, { fd: -1 }, { host: "192.0.2.1" }])
      assert.is((await ask(workers[0], "listen", place)).code, "LISTEN_FAILED");
  },
);

testThatNeeds(
  LACK,
  "port 0 is not shared by exclusive listeners, other programs or a second listener",
  async () => {
    const [first, second] = await fork(2);
    const addresses = [
      await ask(first, "listen"),
      await ask(first, "listen"),
      await ask(second, "listen", {}, { exclusive: true }),
      await ask(second, "listenForCounter"),
    ];
    assert.is(new Set(addresses.map(({ port }) => port ?? assert.unreachable())).size, 4);
    assert.equal([await ask(second, "listen"), await ask(second, "listen")], addresses.slice(0, 2));
    await ask(first, "listen", HERE);
    assert.is((await ask(second, "listen", HERE, { exclusive: true })).code, "LISTEN_FAILED");
  },
);

testThatNeeds(
  LACK,
  "a port chosen by the system stays served if a new worker overtakes the takeover",
  async () => {
    const [first, second, late] = await fork(3);
    const address = await ask(first, "listen");
    await ask(second, "listen");
    second!.process.kill("SIGSTOP");
    await kill(first);
    const lateAddress = await ask(late, "listen");
    second!.process.kill("SIGCONT");
    assert.is(await nextServingWorker(address), lateAddress.port === address.port ? late : second);
  },
);

testThatNeeds(LACK, "a worker warns if the port was taken during a takeover, and gets it back", async () => {
  const [first, second] = await fork(2);
  await ask(first, "listen", HERE);
  await ask(second, "listen", HERE);
  second!.process.kill("SIGSTOP");
  await kill(first);
  const other = await bound(HERE.port);
  second!.process.kill("SIGCONT");
  const warning = await eventually("the worker warns", async () => (await ask(second, "report")).warnings[0]);
  assert.match(warning, "127.0.0.1:7000 (UDP): address already in use");
  other.close();
  assert.is(await nextServingWorker(HERE), second);
});

testThatNeeds(
  LACK,
  "the primary gets one listening event from each worker, with the UDP address",
  async () => {
    for (const worker of await fork(2)) {
      const events: Address[] = [];
      worker.on("listening", (address) => events.push(address));
      await ask(worker, "listen", ANY);
      await ask(worker, "report");
      assert.equal(events, [{ addressType: "udp4", address: ANY.host, port: ANY.port, fd: -1 }]);
    }
  },
);

testThatNeeds(
  LACK_OF_USER,
  "another user cannot bind the workers' port, before or after a takeover",
  async () => {
    for (const worker of await fork(2)) await ask(worker, "listen", ANY);
    const hosts = ["0.0.0.0", "127.0.0.1", "127.0.1.1", "::"];
    assert.equal(bindUdpAsOtherUser(ANY.port, hosts), ["EADDRINUSE"]);
    await kill(await servingWorker(HERE));
    await nextServingWorker(HERE);
    assert.equal(bindUdpAsOtherUser(ANY.port, hosts), ["EADDRINUSE"]);
  },
);

testThatNeeds(LACK_OF_USER, "unprivileged workers get a privileged port from their primary", async () => {
  const at = { host: HERE.host, port: 900 };
  const workers = await fork(2, {}, [], SOMEBODY_ELSE);
  for (const worker of workers) {
    assert.is((await ask(worker, "listen", { ...ANY, port: at.port })).port, at.port);
  }
  assert.equal(bindUdpAsOtherUser(at.port, [at.host]), ["EACCES"]);
  assert.is(await servingWorker(at), workers[0]);
  const slow = servingWorker(at, HELD);
  await reports(workers[0], "duplicatesDropped");
  const exited = once(workers[0]!.disconnect(), "exit");
  // The worker answers this after it has begun to disconnect, because the messages arrive in order.
  await ask(workers[0], "report");
  workers[0]!.process.kill("SIGUSR2");
  assert.is(await slow, workers[0]);
  assert.equal(await exited, [0, null]);
  assert.is(await nextServingWorker(at), workers[1]);
});

testThatNeeds(
  LACK,
  "the successor of the only worker waits until that worker has finished its call",
  async () => {
    const [first] = await fork(1);
    await ask(first, "listen", HERE);
    const slow = servingWorker(HERE, HELD);
    await reports(first, "duplicatesDropped");
    await once(first!.disconnect(), "disconnect");
    const [second] = await fork(1);
    const listening = ask(second, "listen", HERE);
    await eventually("the second worker has its own lock", () => {
      const locks = readFileSync("/proc/net/unix", "latin1").match(/@sundial-[0-9a-f]{64}/g);
      return new Set(locks).size === 2;
    });
    assert.is(await servingWorker(HERE), first);
    first!.process.kill("SIGUSR2");
    assert.is(await slow, first);
    assert.equal(await listening, HERE);
    assert.is(await servingWorker(HERE), second);
  },
);

testThatNeeds(
  LACK_OF_USER,
  "a worker that is disconnected while it asks for a privileged port exits",
  async () => {
    const at = { host: HERE.host, port: 900 };
    const [first, second] = await fork(2, {}, [], SOMEBODY_ELSE);
    // Disconnect the worker just before the primary handles its request, which the primary then ignores.
    first!.process.prependListener("internalMessage", ({ act, port }) => {
      if (act === "queryServer" && port === at.port) first!.disconnect();
    });
    first!.send(["listen", at]);
    await once(first!, "exit");
    assert.equal(await ask(second, "listen", at), at);
  },
);

testThatNeeds(
  LACK,
  "a worker that closes gives up a call that never ends, and another takes over",
  async () => {
    const [first, second] = await fork(2, { CLOSE_TIMEOUT_MS: 10 });
    for (const worker of [first, second]) await ask(worker, "listen", HERE);
    const caller = await RawDatagrams.open(HERE);
    caller.send(echoCall(1, HELD));
    await reports(first, "runs");
    caller.destroy();
    await ask(first, "close");
    assert.is(await nextServingWorker(HERE), second);
  },
);

test.run();
