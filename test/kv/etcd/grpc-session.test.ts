import { once } from "node:events";
import { constants, createServer, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EtcdConnection } from "../../../src/kv/etcd/connection.ts";
import { EtcdError } from "../../../src/kv/etcd/errors.ts";
import { MessageSplitter } from "../../../src/kv/etcd/grpc-messages.ts";
import { LEASE_GRANT, WATCH } from "../../../src/kv/etcd/protocol.ts";
import { realClock } from "../../../src/kv/front/real-ports.ts";
import { eventually } from "../../support/eventually.ts";
import { failureOfClass } from "../../support/failure.ts";

const ENVELOPE = { token: "", needsLeader: false };
const LIMIT_BYTES = 1_000;
/** A LeaseResponse with the id -2, the TTL 5, and a field that the gateway does not know. */
const RESPONSE = Buffer.from("000000001010feffffffffffffffff011805220178", "hex");

function respond(stream: ServerHttp2Stream, body: Buffer): void {
  stream.respond({}, { waitForTrailers: true });
  stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
  stream.end(body);
}

interface Scripted {
  readonly connection: EtcdConnection;
  /** Makes a call that the server handles with `handler`. */
  ask(handler: (stream: ServerHttp2Stream) => void, timeoutMs?: number): Promise<{ id: string; ttl: string }>;
  onStream(handler: (stream: ServerHttp2Stream) => void): void;
}

async function withServer(body: (scripted: Scripted) => Promise<void>): Promise<void> {
  const server = createServer();
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const connection = new EtcdConnection(url, {}, realClock, LIMIT_BYTES);
  server.on("stream", (stream) => stream.on("error", () => {}).resume());
  const onStream: Scripted["onStream"] = (handler) => void server.once("stream", handler);
  const ask: Scripted["ask"] = (handler, timeoutMs = 60_000) => {
    onStream(handler);
    return connection.ask(LEASE_GRANT, {}, ENVELOPE, timeoutMs);
  };
  await body({ connection, ask, onStream }).finally(() => {
    connection.close();
    server.close();
  });
}

test("messages are found wherever the chunks end", () => {
  const body = Buffer.concat([RESPONSE, Buffer.alloc(5), RESPONSE]);
  for (let size = 1; size <= body.length; size++) {
    const splitter = new MessageSplitter(LIMIT_BYTES);
    const messages: Buffer[] = [];
    for (let at = 0; at < body.length; at += size)
      messages.push(...splitter.push(body.subarray(at, at + size)));
    assert.equal(messages, [RESPONSE.subarray(5), Buffer.alloc(0), RESPONSE.subarray(5)]);
  }
});

test("a failed call counts as not sent only if the server has certainly not processed it", () =>
  withServer(async ({ ask }) => {
    const status = { "grpc-status": "14", "grpc-message": "etcdserver%3A no leader" };
    const failures: [(stream: ServerHttp2Stream) => void, string, RegExp][] = [
      [(stream) => stream.respond(status, { endStream: true }), "NO_LEADER", /no leader/],
      [(stream) => stream.close(constants.NGHTTP2_REFUSED_STREAM), "UNREACHABLE", /REFUSED_STREAM\)$/],
      [
        (stream) => stream.respond({ ...status, "grpc-message": "invalid auth token" }, { endStream: true }),
        "TOKEN_OLD",
        /expired/,
      ],
      [(stream) => stream.respond({ ":status": 502 }, { endStream: true }), "NO_ANSWER", /HTTP status 502/],
      [(stream) => respond(stream, RESPONSE.subarray(0, 10)), "NO_ANSWER", /ended/],
      [(stream) => respond(stream, Buffer.from("00000000020a7f", "hex")), "NO_ANSWER", /malformed/],
      [(stream) => respond(stream, Buffer.from("00000003e9", "hex")), "RESPONSE_TOO_LARGE", /too large/],
      [(stream) => stream.session!.destroy(), "NO_ANSWER", /etcd at/],
    ];
    for (const [handler, code, message] of failures) {
      const error = await failureOfClass(EtcdError, ask(handler));
      assert.is(error.code, code, String(handler));
      assert.match(error.message, message);
    }
    const { id, ttl } = await ask((stream) => respond(stream, RESPONSE));
    assert.equal([id, ttl], ["-2", "5"]);
  }));

test("calls whose responses arrive together complete in one tick, so that their replies share a write", () =>
  withServer(async ({ connection, onStream }) => {
    onStream((first) =>
      onStream((second) => {
        respond(first, RESPONSE);
        respond(second, RESPONSE);
      }),
    );
    let completed = 0;
    const completedAtFlush = async (): Promise<number> => {
      await connection.ask(LEASE_GRANT, {}, ENVELOPE, 60_000);
      completed += 1;
      return new Promise((resolve) => process.nextTick(() => resolve(completed)));
    };
    assert.equal(await Promise.all([completedAtFlush(), completedAtFlush()]), [2, 2]);
  }));

test("a call in flight survives GOAWAY, and the next call uses a new connection", () =>
  withServer(async ({ connection, ask }) => {
    await ask(async (stream) => {
      stream.session!.goaway(constants.NGHTTP2_NO_ERROR, stream.id);
      await eventually("the connection is retired", () => connection.generation === 1 || undefined);
      respond(stream, RESPONSE);
    });
    await ask((stream) => respond(stream, RESPONSE));
    assert.is(connection.generation, 1);
  }));

test("a call that times out, and a stream that is aborted, are cancelled at the server", () =>
  withServer(async ({ connection, ask, onStream }) => {
    await ask((stream) => respond(stream, RESPONSE));
    const streams: ServerHttp2Stream[] = [];
    const error = await failureOfClass(
      EtcdError,
      ask((stream) => streams.push(stream), 1),
    );
    assert.equal([error.code, error.message.endsWith("no answer in time")], ["NO_ANSWER", true]);
    await eventually("the call is cancelled", () => streams[0]?.closed || undefined);

    const end = new AbortController();
    onStream((stream) => {
      streams.push(stream);
      end.abort();
    });
    assert.ok((await connection.stream(WATCH, [{}], ENVELOPE, end.signal).next()).done);
    await eventually("the stream is cancelled", () => streams[1]!.closed || undefined);
    assert.equal(
      streams.map(({ rstCode }) => rstCode),
      [constants.NGHTTP2_CANCEL, constants.NGHTTP2_CANCEL],
    );
  }));

test.run();
