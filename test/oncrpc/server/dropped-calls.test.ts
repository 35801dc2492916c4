/** A server reports the calls that it cannot read or start. */
// test-alone
import { once } from "node:events";
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  AuthStat,
  type DroppedCall,
  RpcClient,
  RpcServer,
  RpcUdpClient,
  tcpTransport,
} from "../../../src/oncrpc/index.ts";
import { bytes, concat, words } from "../../support/bytes.ts";
import { echoCall } from "../../support/echo-messages.ts";
import { ECHO, echoService, NULL } from "../../support/echo-service.ts";
import { failureOf } from "../../support/failure.ts";
import { MemoryPeer } from "../../support/memory-peer.ts";
import { record } from "../../support/raw-peer.ts";
import { until } from "../../support/until.ts";

/** Sends calls with wrong marks on two connections, and returns the server's reports. */
async function reportsFor(surplusBytes: number, calls: number): Promise<string[]> {
  const reports: string[] = [];
  const server = new RpcServer({
    services: [echoService()],
    onDroppedCall: ({ message }) => reports.push(message),
  });
  for (const peer of [new MemoryPeer(), new MemoryPeer()]) {
    const connection = server.serve(peer.far)!;
    for (let xid = 1; xid <= calls; xid++) {
      const call = Buffer.from(record(echoCall(xid, bytes("61"))));
      call.writeUInt32BE(call.readUInt32BE(0) + surplusBytes);
      peer.send(call);
    }
    peer.end();
    await until(() => !connection.isOpen, "the connection is closed");
  }
  await server.close();
  return reports;
}

test("a mark that is too long is reported once, with the number of missing bytes", async () => {
  const report = "a record mark announced 4 more bytes than arrived with its record";
  assert.equal(await reportsFor(4, 1), [report]);
  // The first record takes in the mark of the second, so both calls are dropped.
  const [first, ...others] = await reportsFor(4, 2);
  assert.match(first!, "4 bytes left over");
  assert.equal(others, [report]);
});

test("correct marks, and a connection that ends in the middle of a record, are not reported", async () => {
  assert.equal(await reportsFor(0, 2), []);
  assert.equal(await reportsFor(1000, 1), []);
});

const TRAILING = record(concat(echoCall(1, bytes("61")), words(0)));
const LARGE = record(echoCall(1, new Uint8Array(1000)));

for (const [cause, limits, input, option] of [
  ["arguments", {}, TRAILING, "allowTrailingBytes"],
  ["size", { recordLimitBytes: 100 }, LARGE, "limits.recordLimitBytes"],
  ["timeout", { recordTimeoutMs: 1 }, LARGE.subarray(0, 100), "limits.recordTimeoutMs"],
  ["fragments", { fragmentsLimit: 1 }, words(4, 0, 4, 0), "limits.fragmentsLimit"],
  ["memory", { unfinishedLimitBytes: 10 }, LARGE.subarray(0, 100), "limits.unfinishedLimitBytes"],
] as const) {
  test(`${cause}: one report names the option that helps, and the error hooks are not called`, async () => {
    const reports: DroppedCall[] = [];
    const errors: unknown[] = [];
    const server = new RpcServer({
      services: [echoService()],
      limits,
      onDroppedCall: (call) => reports.push(call),
      onConnectionError: (error) => errors.push(error),
      onHandlerError: (error) => errors.push(error),
    });
    for (const peer of [new MemoryPeer(), new MemoryPeer()]) {
      const connection = server.serve(peer.far)!;
      peer.send(input);
      if (cause === "arguments") peer.end();
      await until(() => !connection.isOpen, "the connection is closed");
    }
    await server.close();
    assert.equal(
      reports.map((report) => report.cause),
      [cause],
    );
    assert.match(reports[0]!.message, option);
    assert.equal(errors, []);
  });
}

test("reports are process warnings by default, and one cause does not hide another", async () => {
  const server = new RpcServer({ services: [echoService()] });
  const client = new RpcUdpClient(await server.listenUdp({}, { callLimitBytes: 100 }));
  const peer = new MemoryPeer();
  server.serve(peer.far);
  const [[first]] = await Promise.all([once(process, "warning"), peer.send(TRAILING)]);
  const [[second]] = await Promise.all([once(process, "warning"), client.send(ECHO, LARGE)]);
  client.close();
  await server.close();
  assert.is(first.code, "SUNDIAL_DROPPED_CALL");
  assert.match(second.message, "raise callLimitBytes");
});

test("a UDP call that exceeds callsInFlightLimit is reported", async () => {
  const reports: DroppedCall[] = [];
  const server = new RpcServer({
    services: [echoService((data) => until(() => reports.length > 0, "a call is reported").then(() => data))],
    onDroppedCall: (call) => reports.push(call),
  });
  const client = new RpcUdpClient(await server.listenUdp({}, { callsInFlightLimit: 1 }));
  await Promise.all([client.call(ECHO, bytes("61")), client.send(ECHO, bytes("62"))]);
  client.close();
  await server.close();
  assert.is(reports[0]!.cause, "overload");
  assert.match(reports[0]!.message, "raise callsInFlightLimit");
});

for (const [ending, calls] of [
  ["close", 2],
  ["disconnect", 2],
  ["disconnect", 1],
] as const)
  test(`calls that have not started are reported: ${ending} with ${calls} waiting`, async () => {
    const causes: string[] = [];
    const decisions: ((decision: AuthStat) => void)[] = [];
    const server = new RpcServer({
      services: [echoService()],
      limits: { callsInFlightLimit: 1 },
      authenticate: () => new Promise<AuthStat>((resolve) => decisions.push(resolve)),
      onDroppedCall: ({ cause }) => causes.push(cause),
    });
    const peer = new MemoryPeer();
    server.serve(peer.far);
    peer.send(concat(...Array.from({ length: calls }, () => LARGE)));
    await until(() => decisions.length === 1, "the first call waits for the hook");
    if (ending === "disconnect") server.closeConnections(() => "cut by the test");
    const closing = server.close();
    assert.is(causes.length, calls - 1, "a call behind the first is reported at once");
    decisions[0]!(AuthStat.AUTH_OK);
    peer.end();
    await closing;
    assert.equal(causes, ["closed"]);
  });

for (const caller of ["connected", "disconnected", "UDP"] as const)
  test(`a handler that outlasts closeTimeoutMs is reported: ${caller} caller`, async () => {
    const reports: DroppedCall[] = [];
    let hasStarted = false;
    const service = echoService(() => {
      hasStarted = true;
      return new Promise(() => {});
    });
    const server = new RpcServer({
      services: [service],
      limits: { closeTimeoutMs: 1 },
      onDroppedCall: (call) => reports.push(call),
    });
    const client =
      caller === "UDP"
        ? new RpcUdpClient(await server.listenUdp())
        : new RpcClient(tcpTransport(await server.listen()));
    const failure = failureOf(client.call(ECHO, LARGE));
    await until(() => hasStarted, "the handler has started");
    if (caller === "disconnected") server.closeConnections(() => "cut by the test");
    await server.close();
    client.close();
    await failure;
    assert.equal(
      reports.map((report) => report.cause),
      ["closeTimeout"],
    );
    assert.match(reports[0]!.message, "limits.closeTimeoutMs");
  });

test("a peer that was answered, but stays connected until closeTimeoutMs, is not reported", async () => {
  const reports: DroppedCall[] = [];
  let closing: Promise<void> | undefined;
  const service = echoService((data) => {
    closing = server.close();
    return data;
  });
  const server: RpcServer = new RpcServer({
    services: [service],
    limits: { closeTimeoutMs: 1 },
    onDroppedCall: (call) => reports.push(call),
  });
  const peer = new MemoryPeer();
  server.serve(peer.far);
  peer.send(LARGE);
  await until(() => closing !== undefined, "the handler has closed the server");
  await closing;
  assert.equal(reports, []);
});

test("a client that does not read its replies within writeTimeoutMs is reported", async () => {
  const reports: DroppedCall[] = [];
  const server = new RpcServer({
    services: [echoService()],
    limits: { writeTimeoutMs: 1 },
    onDroppedCall: (call) => reports.push(call),
  });
  const peer = new MemoryPeer();
  const connection = server.serve({ ...peer.far, write: () => false })!;
  peer.send(LARGE);
  await until(() => !connection.isOpen, "the connection is closed");
  await server.close();
  assert.equal(
    reports.map((report) => report.cause),
    ["writeTimeout"],
  );
  assert.match(reports[0]!.message, "limits.writeTimeoutMs");
});

test("a declared procedure without a handler is reported, and probes are not", async () => {
  const messages: string[] = [];
  const procedures = new Map([[ECHO.proc, { procedure: ECHO, method: "echo", handler: () => LARGE }]]);
  const server = new RpcServer({
    services: [{ ...echoService(), handlers: {}, procedures }],
    onDroppedCall: ({ message }) => messages.push(message),
  });
  const client = new RpcUdpClient(await server.listenUdp());
  for (const unknown of [{ prog: 99 }, { vers: 99 }, { proc: 99 }])
    await failureOf(client.call({ ...NULL, ...unknown }, undefined));
  await failureOf(client.call(ECHO, LARGE));
  client.close();
  await server.close();
  assert.equal(messages, [`${ECHO.name} has no handler`]);
});

test.run();
