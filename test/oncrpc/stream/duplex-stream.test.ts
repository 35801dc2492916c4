import { spawn } from "node:child_process";
import { Duplex, type DuplexOptions, PassThrough } from "node:stream";
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  type ByteStream,
  duplexStream,
  memoryTransport,
  RpcCancelledError,
  RpcClient,
  RpcServer,
  RpcTransportError,
  streamTransport,
  tcpTransport,
  unixTransport,
} from "../../../src/oncrpc/index.ts";
import { bytes } from "../../support/bytes.ts";
import { ECHO, echoService } from "../../support/echo-service.ts";
import { failureOf, failureOfClass } from "../../support/failure.ts";
import { joinStreams } from "../../support/joined-streams.ts";
import { turns, until } from "../../support/until.ts";

/** Two duplexes, each of which reads what the other writes. */
function pair(): [Duplex, Duplex] {
  const there = new PassThrough({ highWaterMark: 1000 });
  const back = new PassThrough({ highWaterMark: 1000 });
  return [joinStreams(back, there), joinStreams(there, back)];
}

/** A stream that keeps what is written to it, uncopied, as a `PassThrough` does until somebody reads. */
class Keeper extends Duplex {
  readonly kept: Uint8Array[] = [];
  override _write(chunk: Uint8Array, _encoding: string, done: () => void): void {
    this.kept.push(chunk);
    done();
  }
  override _read(): void {}
}

test("any Duplex carries calls, many at a time, also where it takes little at once", async () => {
  const [near, far] = pair();
  const server = new RpcServer({ services: [echoService()] });
  server.serve(duplexStream(far));
  const client = new RpcClient(streamTransport(duplexStream(near)));
  const sent = Array.from({ length: 200 }, (_, i) => new Uint8Array(i * 20).fill(i));
  assert.equal(await Promise.all(sent.map((data) => client.call(ECHO, data))), sent);
  client.close();
  await server.close();
});

test("a stream may keep what is written to it: it does not change afterwards", async () => {
  const keeper = new Keeper();
  const client = new RpcClient(streamTransport(duplexStream(keeper)));
  const calls: Promise<unknown>[] = [];
  for (const byte of [1, 2, 3]) {
    calls.push(failureOfClass(RpcCancelledError, client.call(ECHO, Uint8Array.of(byte, byte, byte, byte))));
    await until(() => keeper.kept.length === byte, `call ${byte} was written`);
  }
  assert.equal(
    keeper.kept.map((written) => written.at(-1)),
    [1, 2, 3],
  );
  client.close();
  await Promise.all(calls);
});

test("the standard input and output of a child are a connection", async () => {
  const child = spawn("cat", { stdio: ["pipe", "pipe", "inherit"] });
  const echoed = duplexStream(joinStreams(child.stdout, child.stdin), "cat");
  const [records, received] = [Uint8Array.of(0x80, 0, 0, 1, 7), [] as number[]];
  echoed.start({
    onData: (chunk) => received.push(...chunk),
    onDrain: () => {},
    onEnd: () => {},
    onClose: () => {},
  });
  echoed.write(records);
  await until(() => received.length === records.length, "cat gave it back");
  assert.equal(received, [...records]);
  echoed.destroy();
  child.kill();
});

test("when the stream ends, calls fail, and later ones say that there is no other", async () => {
  const keeper = new Keeper();
  const client = new RpcClient(streamTransport(duplexStream(keeper, "the pipe")));
  const call = client.call(ECHO, bytes("01"));
  await until(() => keeper.kept.length > 0, "the call was written");
  keeper.destroy();
  assert.is((await failureOfClass(RpcTransportError, call)).code, "CONNECTION_LOST");
  const later = await failureOfClass(RpcTransportError, client.call(ECHO, bytes("01")));
  assert.is(later.code, "CONNECT_FAILED");
  assert.match(later.message, "the stream has ended, and streamTransport cannot reconnect");
  client.close();
});

/** The end of a stream, as its receiver is told of it. */
interface Told {
  readonly events: string[];
  readonly stream: ByteStream;
}

function listenTo(duplex: Duplex): Told {
  const events: string[] = [];
  const stream = duplexStream(duplex);
  stream.start({
    onData: () => {},
    onDrain: () => {},
    onEnd: () => events.push("end"),
    onClose: (error) => events.push(`closed: ${error?.message}`),
  });
  assert.equal(events, [], "nothing is told within a call");
  return { events, stream };
}

function idle(options: DuplexOptions): Duplex {
  return new Duplex({ read() {}, write: (_chunk, _encoding, done) => done(), ...options });
}

const MADE: readonly DuplexOptions[] = [
  {},
  { emitClose: false },
  { autoDestroy: false },
  { autoDestroy: false, emitClose: false },
];

test("however a stream was made, its end is told, once: an error, being destroyed, both sides done", async () => {
  for (const options of MADE) {
    const failing = idle(options);
    const emitting = idle(options);
    const destroyed = idle(options);
    const done = idle(options);
    const told = [failing, emitting, destroyed, done].map(listenTo);
    failing.destroy(new Error("boom"));
    emitting.emit("error", new Error("boom"));
    destroyed.destroy();
    done.push(null);
    told[3]!.stream.end();
    await until(() => told.every(({ events }) => events.at(-1)?.startsWith("closed") === true), "all closed");
    await turns();
    assert.equal(
      told.map(({ events }) => events),
      [["closed: boom"], ["closed: boom"], ["closed: undefined"], ["end", "closed: undefined"]],
      JSON.stringify(options),
    );
  }
});

test("a stream that was over before it was handed on is told of in a later turn, once", async () => {
  for (const options of MADE) {
    const destroyed = idle(options);
    destroyed.destroy();
    const failed = idle(options).on("error", () => {});
    failed.destroy(new Error("boom"));
    const ended = idle(options);
    ended.push(null);
    ended.resume();
    await until(() => ended.readableEnded, "it ended");
    const fresh = idle(options);
    fresh.destroy();
    const told = [destroyed, failed, ended, fresh].map(listenTo);
    await until(() => told.every(({ events }) => events.length > 0), "all were told of");
    await turns();
    assert.equal(
      told.map(({ events }) => events),
      [["closed: undefined"], ["closed: boom"], ["end"], ["closed: undefined"]],
      JSON.stringify(options),
    );
    ended.destroy();
  }
});

test("a call on a stream whose other side had ended before fails at once", async () => {
  const [near, far] = pair();
  far.end();
  near.resume();
  await until(() => near.readableEnded, "it ended");
  const client = new RpcClient(streamTransport(duplexStream(near)), { timeoutMs: Number.POSITIVE_INFINITY });
  const error = await failureOfClass(RpcTransportError, client.call(ECHO, bytes("01")));
  assert.is(error.code, "CONNECTION_LOST");
  client.close();
});

test("connecting with a signal that is aborted already fails with its reason, and begins nothing", async () => {
  const reason = new Error("no more");
  const stream = streamTransport(duplexStream(idle({})));
  const transports = [
    tcpTransport({ host: "127.0.0.1", port: 1 }),
    tcpTransport({ host: "localhost", port: 1 }),
    unixTransport("/nowhere"),
    memoryTransport(() => assert.unreachable()),
    stream,
  ];
  for (const transport of transports)
    assert.is(await failureOf(transport.connect(AbortSignal.abort(reason))), reason);
  // It was not used up.
  (await stream.connect(new AbortController().signal)).destroy();
});

test("streams of objects or of text are refused at once", () => {
  assert.throws(() => duplexStream(new PassThrough({ objectMode: true })), /needs a stream of bytes/);
  assert.throws(() => duplexStream(new PassThrough({ encoding: "utf8" })), /needs a stream of bytes/);
});

test.run();
