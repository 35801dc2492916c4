import dns from "node:dns";
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { dial } from "../../../src/kv/etcd/dial.ts";
import { GrpcFailure } from "../../../src/kv/etcd/grpc-messages.ts";
import { GrpcSession } from "../../../src/kv/etcd/grpc-session.ts";
import { FRESH_CONNECTION_MS, PING_INTERVAL_MS, SILENCE_MAX_MS } from "../../../src/kv/etcd/policy.ts";
import { failureOfClass } from "../../support/failure.ts";
import { ProcessClock, SimulatedClock } from "../../support/simulated/clock.ts";
import { until } from "../../support/until.ts";

const EMPTY_SETTINGS_FRAME = Buffer.from("000000040000000000", "hex");
const CALL = { path: "/test", metadata: {}, limitBytes: 1_000 };

for (const [step, greets, limitMs] of [
  ["the handshake", false, SILENCE_MAX_MS],
  ["a ping", true, PING_INTERVAL_MS + SILENCE_MAX_MS],
] as const) {
  test(`a connection ends with its calls if the server ignores ${step}`, async () => {
    const server = createServer((accepted) => {
      accepted.on("error", () => {}).resume();
      if (greets) accepted.write(EMPTY_SETTINGS_FRAME);
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const sockets: Socket[] = [];
    const open = () => sockets[sockets.push(dial(url, {}, 0)) - 1]!;
    const time = new SimulatedClock();
    const reasons: string[] = [];
    const session = new GrpcSession(url, open, new ProcessClock(time, 0), ({ message }) =>
      reasons.push(message),
    );
    try {
      const failure = failureOfClass(GrpcFailure, session.unary(CALL, new Uint8Array(5), 10 * limitMs));
      await until(() => session.hasConnected === greets, "the handshake is complete");
      await time.advance(limitMs - 1);
      assert.equal(reasons, []);
      await time.advance(1);
      assert.equal(reasons, ["deadline exceeded"]);
      await failure;
      assert.ok(sockets.every(({ destroyed }) => destroyed));
    } finally {
      for (const socket of sockets) socket.destroy();
      server.close();
    }
  });
}

for (const [name, responder] of [
  ["a fresh connection is used if the first stays silent", 2],
  ["a slow first connection is used if it responds before the fresh ones", 0],
] as const)
  test(name, async () => {
    const accepted: Socket[] = [];
    const server = createServer((socket) => accepted.push(socket.on("error", () => {}).resume()));
    await once(server.listen(0, "127.0.0.1"), "listening");
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const time = new SimulatedClock();
    const session = new GrpcSession(
      url,
      () => dial(url, {}, 0),
      new ProcessClock(time, 0),
      () => {},
    );
    const open = () => accepted.flatMap(({ destroyed }, at) => (destroyed ? [] : [at])).join();
    try {
      for (const expected of ["0", "0,1"]) {
        await until(() => open() === expected, `the connections ${expected} are open`);
        await time.advance(1.25 * FRESH_CONNECTION_MS);
      }
      await until(() => open() === "0,2", "the fresh connection is replaced");
      accepted[responder]!.write(EMPTY_SETTINGS_FRAME);
      await until(() => session.hasConnected && open() === String(responder), "only the winner is open");
    } finally {
      session.retire("the test has ended");
      server.close();
    }
  });

test("a connection fails with the error of its DNS lookup", async () => {
  const { lookup } = dns.promises;
  const notFound = new Error("getaddrinfo ENOTFOUND");
  dns.promises.lookup = () => Promise.reject<never>(notFound);
  try {
    const [error] = await once(dial("http://localhost:1", {}, 0), "error");
    assert.is(error, notFound);
  } finally {
    dns.promises.lookup = lookup;
  }
});

test.run();
