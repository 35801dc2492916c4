/** What a server does at its limits, and when it stops. */
import * as assert from "uvu/assert";
import { connectRpcbind } from "../../../../src/oncrpc/index.ts";
import { concat, words } from "../../../support/bytes.ts";
import { eventually } from "../../../support/eventually.ts";
import { succeed } from "../../../support/languages.ts";
import { MemoryCgroup } from "../../../support/memory-cgroup.ts";
import { record } from "../../../support/raw-peer.ts";
import { withRpcbindProgram } from "../../../support/rpcbind-programs.ts";
import { until } from "../../../support/until.ts";
import { IS_ALL } from "../../../support/variants.ts";
import { SPEC, SPEC_OPEN, SPEC_SIZE, SPEC_ZEROS } from "./gen/spec.ts";
import { stockClient } from "./implementations.ts";
import { BUSY_SERVER, LOADS, peakMib } from "./loads.ts";
import type { Scenario, Scenarios } from "./scenario.ts";
import {
  accepted,
  call,
  expectFirstReply,
  expectReply,
  opaque,
  ping,
  type SpecServer,
  send,
  success,
} from "./spec-server.ts";

const MIB = 1 << 20;
const LAST_FRAGMENT = 0x8000_0000;
const LIBTIRPC_FRAGMENT_BYTES = 65_532;
/** The sizes of a call of SPEC_SIZE and of a reply of SPEC_ZEROS, without their data. */
const CALL_BYTES = 44;
const REPLY_BYTES = 28;
/** The kernel's buffers take only a small part of a reply of this size. */
const HUGE_BYTES = 24 * MIB;

function upload(bytes: number): Uint8Array {
  return call(SPEC_SIZE, opaque(new Uint8Array(bytes)));
}

function fragmented(message: Uint8Array, fragmentBytes: number): Uint8Array {
  const parts: Uint8Array[] = [];
  let rest = message;
  for (; rest.length > fragmentBytes; rest = rest.subarray(fragmentBytes))
    parts.push(words(fragmentBytes), rest.subarray(0, fragmentBytes));
  return concat(...parts, record(rest));
}

/** The calls arrive while a handler is busy. Every second call is fragmented, so that its size is unknown. */
async function uploadAtOnce(server: SpecServer, count: number, bytes: number): Promise<void> {
  const clients = await server.connectMany(count);
  const forms = [record(upload(bytes)), fragmented(upload(bytes), LIBTIRPC_FRAGMENT_BYTES)];
  await server.hold();
  for (const [index, client] of clients.entries()) client.send(forms[index % 2]!);
  await server.untilReadingStops();
  server.release();
  for (const client of clients) await expectFirstReply(client, success(bytes));
}

/** Each client sends all but the end of its call, as far as the server reads it. */
async function leaveUploadsUnfinished(server: SpecServer, count: number, bytes: number): Promise<void> {
  const message = fragmented(upload(bytes), LIBTIRPC_FRAGMENT_BYTES).subarray(0, -4);
  for (const client of await server.connectMany(count)) client.send(message);
  let sentBytes: string | undefined;
  await eventually("the server has read what it takes", async () => {
    const before = sentBytes;
    const sockets = await succeed(["ss", "-Htni", "state", "established", `sport = :${server.tcp.port}`]);
    sentBytes = String(sockets.match(/^\d+|bytes_received:\d+/gm));
    return sentBytes === before || undefined;
  });
}

async function leaveReplyUnread(server: SpecServer): Promise<void> {
  const client = await server.connect(false);
  send(client, call(SPEC_ZEROS, words(HUGE_BYTES)));
  await until(() => client.socket.bytesRead > 0, "the reply begins");
}

async function registeredTransports(): Promise<string[]> {
  const rpcbind = await connectRpcbind();
  const entries = await rpcbind.dump().finally(() => rpcbind.close());
  return entries
    .filter(({ prog }) => prog === SPEC)
    .map(({ netid }) => netid)
    .sort();
}

/** A server that runs a handler after each read of 64 KiB is overtaken about a thousand times. */
const OVERTAKING_CALLS_MAX = 150;

function loadScenario(name: string): Scenario {
  return async (serve, language) => {
    const server = await serve({}, new MemoryCgroup(512 * MIB).wrap([]));
    const { overtakingCalls } = await LOADS[name]!(server, IS_ALL ? 1 : 1 / 4);
    if (name === BUSY_SERVER) assert.ok(overtakingCalls < OVERTAKING_CALLS_MAX, `${overtakingCalls} calls`);
    console.log(`${name}, ${language}: at most ${peakMib(server)} MiB resident`);
  };
}

function besideOwnData(...loads: string[]): Scenario {
  return async (serve, language) => {
    // Go does not know the cgroup's limit, and would let this heap and its garbage grow to nearly all of it.
    const wrapper = [...new MemoryCgroup(512 * MIB).wrap([]), "env", "GOMEMLIMIT=340MiB"];
    const server = await serve({ heapMib: 150 }, wrapper);
    for (const name of loads) await LOADS[name]!(server, 1);
    console.log(`${loads.join(", ")} beside own data, ${language}: at most ${peakMib(server)} MiB resident`);
  };
}

export const LIMIT_SCENARIOS: Scenarios = {
  async "Size of a call"(serve) {
    const server = await serve({ record: MIB });
    await expectReply(await server.connect(), upload(MIB - CALL_BYTES), success(MIB - CALL_BYTES));
    for (const excessive of [words(LAST_FRAGMENT + MIB + 1), fragmented(upload(4400), 4)]) {
      const client = await server.connect();
      client.send(excessive);
      await client.untilClosed();
    }
  },

  async "Size of a reply"(serve, language) {
    const [stream, datagrams] = await (await serve({ record: MIB })).bothTransports();
    assert.is((await datagrams.exchange(call(SPEC_ZEROS, words(8800 - REPLY_BYTES)))).length, 8800);
    await expectReply(datagrams, call(SPEC_ZEROS, words(8804 - REPLY_BYTES)), accepted(5));
    const large = call(SPEC_ZEROS, words(MIB));
    if (language === "python" || language === "go") await expectReply(stream, large, accepted(5));
    else assert.is((await stream.exchange(large)).length, MIB + REPLY_BYTES);
  },

  async "Large messages: many calls"(serve) {
    await uploadAtOnce(await serve({ record: 4 * MIB, buffered: 8 * MIB }), 8, 4 * MIB - CALL_BYTES);
  },

  async "Large messages: a slow call"(serve) {
    const server = await serve({ record: 16 * MIB, buffered: 32 * MIB });
    const slow = await server.connect();
    const burst = await server.connectMany(80);
    const message = record(upload(15 * MIB));
    const quick = fragmented(upload(500_000), LIBTIRPC_FRAGMENT_BYTES);
    // The slow call begins before the burst, and grows during it.
    slow.send(message.subarray(0, MIB));
    await server.untilReadingStops();
    for (const client of burst) client.send(quick.subarray(0, 100_000));
    await server.untilReadingStops();
    let sent = 14 * MIB;
    await new Promise((resolve) => slow.socket.write(message.subarray(MIB, sent), resolve));
    const trickle = setInterval(() => slow.send(message.subarray(sent, ++sent)), 50);
    try {
      for (const client of burst) client.send(quick.subarray(100_000));
      for (const client of burst) await expectFirstReply(client, success(500_000));
    } finally {
      clearInterval(trickle);
    }
    slow.send(message.subarray(sent));
    await expectFirstReply(slow, success(15 * MIB));
  },

  async "Large messages: below the limit, unfinished calls delay no other call"(serve) {
    const server = await serve();
    await leaveUploadsUnfinished(server, 4, 50 * MIB);
    await expectReply(await server.connect(), upload(50 * MIB), success(50 * MIB));
    assert.not.match(server.program.stderr(), /has waited|no progress/);
  },

  async "Large messages: below the limit, unread replies delay no other reply"(serve) {
    const server = await serve();
    for (let count = 0; count < 10; count++) await leaveReplyUnread(server);
    await expectReply(await server.connect(), call(SPEC_ZEROS, words(4)), success(4, 0));
    assert.not.match(server.program.stderr(), /has waited|no progress/);
  },

  async "Large messages: at the limit, modest messages do not wait for slow peers"(serve) {
    const server = await serve({ record: 32 * MIB, buffered: 64 * MIB });
    const client = await server.connect();
    const zeros = call(SPEC_ZEROS, words(MIB));
    assert.is((await client.exchange(zeros)).length, MIB + REPLY_BYTES);
    await leaveUploadsUnfinished(server, 12, 24 * MIB);
    // Loopback's buffers hold several of these replies.
    (await server.connect(false)).send(concat(...Array(20).fill(record(zeros))));
    await expectReply(client, upload(500_000), success(500_000));
    assert.is((await client.exchange(zeros)).length, MIB + REPLY_BYTES);
    assert.not.match(server.program.stderr(), "no progress");
  },

  async "Large messages: in 512 MiB, 72 concurrent handlers of 3 MB wait for each other"(serve, language) {
    // Python has no concurrent handlers, so its calls only queue.
    const how = language === "python" || language === "c" ? "put" : "meet";
    const server = await serve({ concurrent: 1 }, new MemoryCgroup(512 * MIB).wrap([]));
    const command = [stockClient(), String(server.tcp.port), how, "3000000", "1", "72"];
    await Promise.all(Array.from({ length: 72 }, () => succeed(command)));
    console.log(`${language}: at most ${peakMib(server)} MiB resident`);
  },

  "Large messages: in 512 MiB, beside the program's own data": besideOwnData(
    "16 uploads of 34 MB",
    "120 downloads of 8 MB",
  ),
  "Large messages: in 512 MiB, 3 uploads of 100 MB beside its own data": besideOwnData("3 uploads of 100 MB"),
  "Large messages: in 512 MiB, 160 uploads of 3 MB beside its own data": besideOwnData("160 uploads of 3 MB"),

  async "Large messages: in 512 MiB, most of which is own data"(serve, language) {
    // TypeScript's program then has over 300 MiB, and a heap whose collection takes as long as an upload.
    const heapMib = language === "typescript" ? 230 : 180;
    const wrapper = [...new MemoryCgroup(512 * MIB).wrap([]), "env", "GOMEMLIMIT=340MiB"];
    await LOADS["16 uploads of 34 MB"]!(await serve({ heapMib }, wrapper), 1);
  },

  async "Large messages: in 512 MiB, no collection is forced"(serve) {
    // Go's trace marks each forced collection.
    const wrapper = [...new MemoryCgroup(512 * MIB).wrap([]), "env", "GODEBUG=gctrace=1"];
    const server = await serve({ heapMib: 100, reportsForcedCollections: 1 }, wrapper);
    for (const operation of ["put", "get"])
      await succeed([stockClient(), String(server.tcp.port), operation, "1000000", "300", "0"]);
    await ping(await server.connect());
    assert.not.match(server.program.stderr(), "forced");
  },

  async "Large messages: many replies"(serve) {
    const bytes = 8 * MIB;
    const server = await serve({ record: bytes + MIB, buffered: 2 * (bytes + MIB) });
    const clients = await server.connectMany(6);
    await server.hold();
    for (const client of clients) send(client, call(SPEC_ZEROS, words(bytes)));
    await server.untilReadingStops();
    server.release();
    for (const client of clients) assert.is((await client.receive(1))[0]!.length, bytes + REPLY_BYTES);
  },

  async "Large messages: in 512 MiB, 300 calls of 1 MiB"(serve, language) {
    const group = new MemoryCgroup(512 * MIB);
    const server = await serve({}, group.wrap([]));
    await uploadAtOnce(server, 300, MIB);
    console.log(`${language}: at most ${peakMib(server)} MiB resident`);
  },

  ...Object.fromEntries(
    Object.keys(LOADS).map((name) => [`Large messages: in 512 MiB, ${name}`, loadScenario(name)]),
  ),

  async "Stalled clients"(serve) {
    const server = await serve({ stallMs: 200 });
    const idle = await server.connect();
    await ping(idle);
    await leaveReplyUnread(server);
    await server.logs(/no progress|writeTimeoutMs/);
    const mute = await server.connect();
    mute.send(words(LAST_FRAGMENT + 256));
    await mute.untilClosed();
    await ping(idle);
  },

  async "Stalled clients: uploads wait"(serve) {
    const server = await serve({ record: 4 * MIB, buffered: 8 * MIB });
    const stalled = await server.connectMany(8);
    for (const client of stalled) client.send(record(upload(3 * MIB)).subarray(0, -4));
    await server.untilReadingStops();
    await expectReply(await server.connect(), upload(60_000), success(60_000));
    assert.not.match(server.program.stderr(), "buffers are full");
    const waiting = await server.connect();
    waiting.send(record(upload(4 * MIB - CALL_BYTES)));
    await server.logs(
      /waited for more than a second.*raise \S*(unfinishedLimitBytes|buffered_bytes|BufferedBytes)/,
    );
    await server.logs(/no progress.*buffers are full/);
    for (const client of stalled) client.destroy();
    await expectFirstReply(waiting, success(4 * MIB - CALL_BYTES));
  },

  async "Stalled clients: replies wait"(serve) {
    const server = await serve({ record: HUGE_BYTES + MIB, buffered: 2 * (HUGE_BYTES + MIB) });
    const slow = await server.connect(false);
    send(slow, call(SPEC_ZEROS, words(HUGE_BYTES)));
    await until(() => slow.socket.bytesRead > 0, "the reply begins");
    const trickle = setInterval(() => slow.socket.read(), 100);
    try {
      await leaveReplyUnread(server);
      await leaveReplyUnread(server);
      const waiting = await server.connect();
      send(waiting, call(SPEC_ZEROS, words(HUGE_BYTES)));
      await server.untilReadingStops();
      for (const client of await server.bothTransports()) await ping(client);
      assert.is(waiting.socket.bytesRead, 0);
      assert.is((await waiting.receive(1))[0]!.length, HUGE_BYTES + REPLY_BYTES);
      await server.logs(
        /waited for more than a second.*raise \S*(allUnsentLimitBytes|buffered_bytes|BufferedBytes)/,
      );
      await server.logs(/no progress.*buffers are full/);
    } finally {
      clearInterval(trickle);
    }
    slow.socket.resume();
    assert.is((await slow.receive(1))[0]!.length, HUGE_BYTES + REPLY_BYTES);
  },

  async "Idle connections"(serve) {
    const server = await serve();
    const client = await server.connect();
    await ping(client);
    // The kernel sends nothing on a socket without a timer, so the length of the outage does not matter.
    await eventually(
      "the socket has no timer",
      async () => !(await server.sockets()).includes("timer") || undefined,
    );
    for (const state of ["down", "up"]) await succeed(["ip", "link", "set", "lo", state]);
    await ping(client);
  },

  async "Too many connections"(serve) {
    const server = await serve({ connections: 2 });
    const silent = await server.connect();
    const active = await server.connectMany(2);
    await silent.untilClosed();
    for (const client of active) await ping(client);
  },

  async "Too many connections: a stalled upload counts as idle"(serve) {
    const server = await serve({ connections: 2 });
    for (const client of await server.connectMany(2)) client.send(record(upload(MIB)).subarray(0, 200_000));
    await server.untilReadingStops();
    await eventually("a new client is served", async () => {
      const client = await server.connect();
      send(client, call({ proc: 0 }));
      await until(
        () => client.messages.length > 0 || client.socket.destroyed || client.socket.readableEnded,
        "it has an answer",
      );
      return client.messages[0];
    });
  },

  async "File descriptors"(serve, language) {
    const lowHardLimit = ["prlimit", "--nofile=96"];
    await withRpcbindProgram("debian", [], async () => {
      for (const wrapper of [["prlimit", "--nofile=96:"], lowHardLimit]) {
        const needsOption = wrapper === lowHardLimit && language !== "python";
        const server = await serve(needsOption ? { connections: 32 } : {}, wrapper);
        assert.equal(await registeredTransports(), ["tcp", "udp"]);
        await server.connectMany(120);
        await expectReply(await server.connect(), call(SPEC_OPEN, words(20)), success());
        server.program.process.kill("SIGTERM");
        await server.program.ended;
        assert.equal(await registeredTransports(), []);
      }
    });
    const server = await serve({}, lowHardLimit);
    if (language !== "typescript") await server.connectMany(120);
    await server.logs(/below the limit on open files|reserved for handlers/);
  },

  async "Stopping during a call"(serve) {
    const server = await serve({ stopMs: 600_000 });
    const client = await server.hold();
    await server.beginStop();
    server.release();
    await expectFirstReply(client, success(0));
    client.endSide();
    await server.program.ended;
  },

  async "Stopping with a stuck handler"(serve) {
    const server = await serve({ stopMs: 50 });
    await server.hold();
    server.program.process.kill("SIGTERM");
    assert.match(
      (await server.program.ended).stderr,
      /closeTimeoutMs|interrupting the handler|still unanswered/,
    );
  },
};
