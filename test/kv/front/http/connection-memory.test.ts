/** The HTTP port on the account of a server with 512 MiB, in front of an engine that has one large value. */
import { once } from "node:events";
import { Agent, type ClientRequest, type IncomingMessage, request } from "node:http";
import { get as getSecurely } from "node:https";
import { connect, type Socket } from "node:net";
import { buffer } from "node:stream/consumers";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ClientPort, type PortOptions } from "../../../../src/kv/front/client-port.ts";
import { HttpApi } from "../../../../src/kv/front/http/api.ts";
import { plain, writeReply } from "../../../../src/kv/front/http/reply.ts";
import { type HttpOptions, HttpServer, type HttpSite } from "../../../../src/kv/front/http/server.ts";
import { HTTP_CONNECTION_BYTES, HTTP_WAIT_BYTES } from "../../../../src/kv/front/policy.ts";
import { KV_VALUE_MAX, type KvGetArgs, KvStatus, type KvWatchArgs } from "../../../../src/kv/gen/kv.ts";
import { CertificateDirectory } from "../../../../src/kv/platform/certs/directory.ts";
import { MemoryAccount } from "../../../../src/kv/platform/memory-account.ts";
import { memoryPlan } from "../../../../src/kv/platform/memory-plan.ts";
import { handlersFrom } from "../../../../src/kv/protocol/handlers.ts";
import { Access } from "../../../../src/kv/protocol/model/access.ts";
import { Authority, CERTIFICATE_TOOLS_MISSING, certificateFolder } from "../../../support/certificates.ts";
import { freePorts } from "../../../support/free-ports.ts";
import { requestHead } from "../../../support/http-api.ts";
import { lackOf, testThatNeeds } from "../../../support/needs.ts";
import { until } from "../../../support/until.ts";

const PLAN = memoryPlan(512 << 20, "native");
const GUARANTEED_BYTES = PLAN.guaranteedBytes.httpConnections;
const VALUE = Buffer.alloc(KV_VALUE_MAX, "value");
const header = { cluster: 1, server: 1, term: 1, revision: 1 };
const served = (result: object) => ({ header, result: { status: KvStatus.KV_OK, ...result } });
const ENGINE: Record<string, (args: never) => unknown> = {
  get({ key }: KvGetArgs) {
    const value = Buffer.from(key).toString() === "large" ? VALUE : key;
    return served({ pair: { key, value, createRevision: 1, modRevision: 1, keyVersion: 1 } });
  },
  put: () => served({ ok: { revision: 1, prevRevision: 0, keyVersion: 1 } }),
  watch: ({ waitMs }: KvWatchArgs) =>
    waitMs === 0 ? served({ ok: { events: [], next: 2 } }) : new Promise(() => {}),
};

async function listen(options: Partial<HttpOptions>, answer: HttpSite["answer"]) {
  const address = { host: "127.0.0.1", port: (await freePorts(1))[0]! };
  const server = await HttpServer.listen(
    { address, onError: (error) => assert.unreachable(String(error)), ...options },
    {
      answer,
      refusal: (_request, { code, status }) => plain(status, code),
      send: (request, reply) => writeReply(request, [], reply),
      lapseOf: () => undefined,
      endingFirstOf: () => undefined,
    },
  );
  return { server, address };
}

interface Bench {
  /** Lets the keys take all common memory. */
  fill(): void;
  /** Sends a request on a new connection, and resolves at the first bytes of the response. */
  open(line: string): Promise<Socket>;
  ask(method: string, path: string, body?: Buffer): Promise<[status: number, body: Buffer]>;
  readonly api: HttpApi;
}

async function withBench(use: (bench: Bench) => Promise<void>): Promise<void> {
  const memory = new MemoryAccount(PLAN, () => 0);
  const options = {
    advertise: "127.0.0.1:1",
    connectionsLimit: 4_096,
    requestTimeoutMs: 60_000,
    memory,
    onEvent() {},
  };
  const port = new ClientPort(options as unknown as PortOptions, {
    engine: "native",
    dataFiles: 0,
    forServers: [],
  });
  const rights = { access: new Access(), header, catchUp: async () => true };
  port.serve({ kv: handlersFrom((name) => ENGINE[name] as never), rights: rights as never });
  const api = new HttpApi({ limit: 4_096, limitSource: "max_connections" });
  api.open(port);
  const { server, address } = await listen({ api, memory }, async () => plain(200, "ok"));
  const sockets: Socket[] = [];
  const agent = new Agent();
  try {
    await use({
      api,
      fill() {
        memory.open("state", () => PLAN.commonBytes);
        memory.check();
      },
      async open(line) {
        const socket = connect(address).on("error", () => {});
        sockets.push(socket);
        socket.write(requestHead(line));
        await once(socket, "data");
        return socket;
      },
      async ask(method, path, body) {
        const response = await responseTo(request({ ...address, method, path, agent }).end(body));
        return [response.statusCode!, await buffer(response)];
      },
    });
  } finally {
    for (const socket of sockets) socket.destroy();
    agent.destroy();
    await server.close();
    await port.close();
  }
}

const responseTo = async (sent: ClientRequest): Promise<IncomingMessage> => (await once(sent, "response"))[0];
const openCount = (sockets: readonly Socket[]): number =>
  sockets.filter(({ destroyed }) => !destroyed).length;

test("when the keys take the memory, the least recently used connections are closed", () =>
  withBench(async ({ open, fill, ask }) => {
    const fitting = GUARANTEED_BYTES / HTTP_CONNECTION_BYTES;
    const sockets: Socket[] = [];
    while (sockets.length < 1.25 * fitting) sockets.push(await open("GET keys/small"));
    fill();
    await until(() => openCount(sockets) <= fitting, "connections are closed");
    assert.equal([sockets[0]!.destroyed, sockets.at(-1)!.destroyed], [true, false]);
    assert.ok(openCount(sockets) > 0.9 * fitting);
    assert.is((await ask("GET", "/livez"))[0], 200);
  }));

test("when the keys take the memory, waits are closed and refused, and leave room for other requests", () =>
  withBench(async ({ open, fill, ask, api }) => {
    const fitting = GUARANTEED_BYTES / (HTTP_CONNECTION_BYTES + HTTP_WAIT_BYTES);
    const streams: Socket[] = [];
    while (streams.length < 1.25 * fitting) streams.push(await open("GET events?key=k"));
    fill();
    await until(() => api.waitCount < fitting && streams[0]!.destroyed, "streams are closed");
    assert.not(streams.at(-1)!.destroyed);
    while (streams.length < 1.5 * fitting) streams.push(await open("GET events?key=k"));
    assert.ok(api.waitCount < fitting);
    assert.is((await ask("GET", "/v1/watch?key=k"))[0], 503);
    assert.is((await ask("GET", "/v1/keys/small"))[0], 200);
  }));

test("with the least memory, a burst of large puts and gets is served in turn", () =>
  withBench(async ({ fill, ask }) => {
    fill();
    const puts = Array.from({ length: 10 }, () => ask("PUT", "/v1/keys/large", VALUE));
    const gets = Array.from({ length: 10 }, () => ask("GET", "/v1/keys/large"));
    for (const [status] of await Promise.all(puts)) assert.is(status, 201);
    for (const [status, body] of await Promise.all(gets)) assert.ok(status === 200 && body.equals(VALUE));
  }));

testThatNeeds(
  lackOf(CERTIFICATE_TOOLS_MISSING),
  "a large response over TLS is written one record at a time",
  async () => {
    const authority = new Authority();
    const own = authority.issue({ altNames: "DNS:localhost", keyUsages: "serverAuth,clientAuth" });
    const certificates = new CertificateDirectory(certificateFolder("server", own, authority.cert), "server");
    let mostUnsentBytes = 0;
    const { server, address } = await listen({ certificates }, async ({ connection: { socket } }) => {
      const write = socket.write.bind(socket) as (...args: unknown[]) => boolean;
      socket.write = (...args: unknown[]) => {
        const hasRoom = write(...args);
        mostUnsentBytes = Math.max(mostUnsentBytes, socket.writableLength);
        return hasRoom;
      };
      return { body: VALUE };
    });
    try {
      const options = {
        ...address,
        path: "/livez",
        ca: authority.cert,
        servername: "localhost",
        agent: false,
      };
      assert.ok(VALUE.equals(await buffer(await responseTo(getSecurely(options)))));
      assert.ok(
        mostUnsentBytes > 0 && mostUnsentBytes < 16 << 10,
        `${mostUnsentBytes} bytes were written at once`,
      );
    } finally {
      await server.close();
    }
  },
);

test.run();
