/** Each resource that has holders, with one user who leaks from many addresses and one innocent user. */
import { X509Certificate } from "node:crypto";
import { Agent, request } from "node:https";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { makeCertificate, type Subject } from "../../../src/cli/kv-client/certs/make-certificate.ts";
import { ClientPort, type PortOptions } from "../../../src/kv/front/client-port.ts";
import { HttpApi } from "../../../src/kv/front/http/api.ts";
import { Site } from "../../../src/kv/front/http/site.ts";
import { realClock } from "../../../src/kv/front/real-ports.ts";
import { KvConsistency, KvStatus, KvV1Client, type KvWatchArgs } from "../../../src/kv/gen/kv.ts";
import { unformedKvHandlers } from "../../../src/kv/native/handlers/unformed.ts";
import { CertificateDirectory } from "../../../src/kv/platform/certs/directory.ts";
import { MemoryAccount } from "../../../src/kv/platform/memory-account.ts";
import { memoryPlan } from "../../../src/kv/platform/memory-plan.ts";
import { callHandler, handlersFrom } from "../../../src/kv/protocol/handlers.ts";
import { Access } from "../../../src/kv/protocol/model/access.ts";
import { refusal } from "../../../src/kv/protocol/refusal.ts";
import type { ResourceName } from "../../../src/kv/protocol/resources.ts";
import { RpcClient } from "../../../src/oncrpc/index.ts";
import { certificateFolder } from "../../support/certificates.ts";
import { eventually } from "../../support/eventually.ts";
import { freePorts } from "../../support/free-ports.ts";
import { lackOfLinux, testThatNeeds } from "../../support/needs.ts";
import { until } from "../../support/until.ts";

const PLAN = memoryPlan(512 << 20, "native");
const KEY = Buffer.from("key");
const GET = { key: KEY, revision: 0, consistency: KvConsistency.KV_LINEARIZABLE };
const WATCH = {
  cluster: 0,
  from: 2,
  spans: [{ start: KEY, end: KEY }],
  flags: 0,
  waitMs: 60_000,
  gatherMs: 0,
};
const header = { cluster: 1, server: 1, term: 1, revision: 1 };

const authority = await makeCertificate({ kind: "authority", name: "CA" }, 365);
const ca = authority.certificate;

async function issue(subject: Subject) {
  const { certificate: cert, key } = await makeCertificate(subject, 365, authority);
  return { cert, key };
}

const server = await issue({ kind: "server", hosts: ["127.0.0.1"] });
const innocent = await issue({ kind: "client", user: "innocent", groups: [] });
const leaker = await issue({ kind: "client", user: "leaker", groups: [] });
/** The leaker has three of the five connections, but the innocent user has most from one address. */
const CALLERS = [
  { ...innocent, localAddress: "127.0.0.1" },
  { ...innocent, localAddress: "127.0.0.1" },
  { ...leaker, localAddress: "127.0.0.2" },
  { ...leaker, localAddress: "127.0.0.3" },
  { ...leaker, localAddress: "127.0.0.4" },
];

/** Both ports of a server, in front of an engine that leaves its calls unanswered until the test ends. */
class Bench {
  readonly memory = new MemoryAccount(PLAN, () => 0);
  readonly port: ClientPort;
  readonly rpcs: RpcClient[] = [];
  private readonly agent = new Agent({ keepAlive: true, ca });
  private site: Site | undefined;
  private answerCalls: () => void = () => {};

  constructor() {
    const options = {
      advertise: "127.0.0.1:1",
      connectionsLimit: 100,
      requestTimeoutMs: 120_000,
      memory: this.memory,
      onEvent() {},
    };
    this.port = new ClientPort(options as unknown as PortOptions, {
      engine: "native",
      dataFiles: 0,
      forServers: [],
    });
    const late = new Promise((resolve) => {
      this.answerCalls = () => resolve({ header, result: refusal(KvStatus.KV_INVALID) });
    });
    const noEvents = { header, result: { status: KvStatus.KV_OK, ok: { events: [], next: 2 } } };
    const written = {
      header,
      result: { status: KvStatus.KV_OK, ok: { revision: 1, prevRevision: 0, keyVersion: 1 } },
    };
    const handlers: Record<string, (args: never) => unknown> = {
      status: () =>
        callHandler(unformedKvHandlers(1, options.advertise), "status", undefined).then((res) => ({
          ...res,
          header,
        })),
      get: () => late,
      put: () => late.then(() => written),
      watch: ({ waitMs }: KvWatchArgs) => (waitMs === 0 ? noEvents : late),
    };
    this.port.serve({
      kv: handlersFrom((name) => handlers[name] as never),
      rights: { access: new Access(), header, catchUp: async () => true },
      // Behind a gateway, a get also reserves room for its result.
      gateway: {} as never,
    });
  }

  /** Makes one call for each caller, on a connection of its own. */
  call(send: (stub: KvV1Client) => Promise<unknown>): void {
    for (const [at, { cert, localAddress }] of CALLERS.entries()) {
      const tls = { protocol: "TLSv1.3", cipher: "", peerCertificate: new X509Certificate(cert) };
      const rpc = new RpcClient(this.port.transportFor({ peer: `${localAddress}:${at}`, tls }));
      this.rpcs.push(rpc);
      send(new KvV1Client(rpc)).catch(() => {});
    }
  }

  /** Opens the HTTP port, and sends one request for each caller, on a connection of its own. */
  async request(method: string, path: string, body?: Buffer): Promise<void> {
    const address = { host: "127.0.0.1", port: (await freePorts(1))[0]! };
    const api = new HttpApi({ limit: 500, limitSource: "open_files" });
    api.open(this.port);
    const certificates = new CertificateDirectory(certificateFolder("server", server, ca), "server");
    const { memory, agent } = this;
    this.site = await Site.open({ address, api, certificates, memory, onError() {} }, realClock);
    this.port.resources.add(this.site.gauges);
    for (const caller of CALLERS)
      request({ ...address, ...caller, agent, method, path }, (response) => response.resume())
        .on("error", () => {})
        .end(body);
  }

  resource(wanted: ResourceName) {
    return this.port.resources.read(true).find(({ name }) => name === wanted)!;
  }

  async expectLeaker(...names: ResourceName[]): Promise<void> {
    for (const name of names)
      await eventually(`the leaker holds three fifths of ${name}`, () => {
        const { holder, used } = this.resource(name);
        assert.equal(
          holder,
          { name: 'user "leaker"', used: (3 * used) / 5 },
          JSON.stringify({ holder, used }),
        );
        return true;
      });
  }

  async close(): Promise<void> {
    this.answerCalls();
    this.agent.destroy();
    for (const rpc of this.rpcs) rpc.close();
    if (this.site !== undefined) {
      await this.site.close();
      // A write outlives its connection, and would be retried on the closed port until its timeout.
      await until(() => this.resource("http_requests").used === 0, "the HTTP requests have ended");
    }
    await this.port.close();
  }
}

/** Only Linux has several loopback addresses by default. */
function benchTest(title: string, body: (bench: Bench) => Promise<void>): void {
  testThatNeeds(lackOfLinux(), title, async () => {
    const bench = new Bench();
    await body(bench).finally(() => bench.close());
  });
}

benchTest("leaked watches are attributed to their user", async (bench) => {
  bench.call((stub) => stub.watch(WATCH));
  await bench.expectLeaker("connections", "poll_memory");
});

benchTest(
  "requests are attributed to their user, even after their connections have closed",
  async (bench) => {
    bench.call((stub) => stub.get(GET));
    await bench.expectLeaker("request_memory", "engine_requests");
    for (const rpc of bench.rpcs) rpc.close();
    await until(() => bench.resource("connections").used === 0, "the connections are closed");
    await bench.expectLeaker("request_memory", "engine_requests");
  },
);

benchTest("idle HTTP connections are attributed to their user", async (bench) => {
  await bench.request("GET", "/livez");
  await bench.expectLeaker("http_connections");
});

benchTest("HTTP requests and their bodies are attributed to their user", async (bench) => {
  await bench.request("PUT", "/v1/keys/key", Buffer.alloc(30_000));
  await bench.expectLeaker("http_requests", "http_memory");
});

benchTest(
  "HTTP waits are attributed to their user, and a limit that the memory lowers reports that",
  async (bench) => {
    await bench.request("GET", "/v1/events?key=key");
    await bench.expectLeaker("http_waits");
    const sources = () =>
      (["http_connections", "http_waits", "http_memory"] as const).map(
        (name) => bench.resource(name).limitSource,
      );
    assert.equal(sources(), ["open_files", "open_files", undefined]);
    bench.memory.open("state", () => PLAN.commonBytes);
    bench.memory.check();
    assert.equal(sources(), ["memory", "memory", "memory"]);
  },
);

test.run();
