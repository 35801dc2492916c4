/** The RPC port on the account of a server with 512 MiB, whose state a test can grow at will. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ClientPort, type PortOptions } from "../../../src/kv/front/client-port.ts";
import { CONNECTION_BYTES } from "../../../src/kv/front/policy.ts";
import { KV_NULL, KV_VALUE_MAX, KvStatus, KvV1Client, KvWhen } from "../../../src/kv/gen/kv.ts";
import { MemoryAccount } from "../../../src/kv/platform/memory-account.ts";
import { memoryPlan } from "../../../src/kv/platform/memory-plan.ts";
import { handlersFrom } from "../../../src/kv/protocol/handlers.ts";
import { Access } from "../../../src/kv/protocol/model/access.ts";
import { refusal } from "../../../src/kv/protocol/refusal.ts";
import type { ResourceName } from "../../../src/kv/protocol/resources.ts";
import { type ByteStream, RpcClient } from "../../../src/oncrpc/index.ts";
import { concat, words } from "../../support/bytes.ts";
import { ECHO, echoService } from "../../support/echo-service.ts";
import { eventually } from "../../support/eventually.ts";

const MIB = 1 << 20;
const PLAN = memoryPlan(512 * MIB, "native");
const header = { cluster: 1, server: 1, term: 1, revision: 1 };
/** Stands for any answer of the engine. */
const SERVED = { header, result: refusal(KvStatus.KV_INVALID) };
const LARGE_PUT = {
  session: Buffer.alloc(8),
  sequence: 0,
  key: Buffer.from("key"),
  value: Buffer.alloc(KV_VALUE_MAX),
  condition: { when: KvWhen.KV_ALWAYS },
};

const times = <T>(count: number, make: () => T): T[] => Array.from({ length: count }, make);
const until = (what: string, isSo: () => boolean) => eventually(what, () => isSo() || undefined);

class Bench {
  stateBytes = 0;
  /** The most memory that received calls have held at once. */
  mostRequestBytes = 0;
  readonly memory = new MemoryAccount(PLAN, () => 0);
  readonly port: ClientPort;
  readonly disconnected = new Set<RpcClient>();
  private readonly clients: RpcClient[] = [];

  constructor() {
    const options = {
      advertise: "127.0.0.1:1",
      connectionsLimit: 4_096,
      requestTimeoutMs: 30_000,
      onEvent() {},
    };
    const peers = echoService((data, context) => {
      context.keepConnection!();
      return data;
    });
    this.port = new ClientPort({ ...options, memory: this.memory } as unknown as PortOptions, {
      engine: "native",
      dataFiles: 0,
      forServers: [peers],
    });
    const answer = async () => {
      this.mostRequestBytes = Math.max(this.mostRequestBytes, this.port.fairness.activePool.usedBytes);
      await new Promise(setImmediate);
      return SERVED;
    };
    const rights = { access: new Access(), header, catchUp: async () => true };
    this.port.serve({ kv: handlersFrom(() => answer), rights: rights as never });
    this.memory.open("state", () => this.stateBytes);
    this.memory.check();
  }

  fill(): void {
    this.stateBytes = PLAN.commonBytes;
    this.memory.check();
  }

  resource(wanted: ResourceName) {
    return this.port.resources.read(false).find(({ name }) => name === wanted)!;
  }

  rpc(): RpcClient {
    const client: RpcClient = new RpcClient(this.transport(), {
      onDisconnect: () => this.disconnected.add(client),
    });
    this.clients.push(client);
    return client;
  }

  /** Sends the first `sentBytes` of a call of 1 MiB, and no more. */
  async stall(sentBytes: number): Promise<ByteStream> {
    const stream = await this.transport().connect(new AbortController().signal);
    stream.start({ onData() {}, onDrain() {}, onEnd() {}, onClose() {} });
    stream.write(concat(words(0x8000_0000 + MIB), new Uint8Array(1_000)));
    stream.write(new Uint8Array(sentBytes));
    return stream;
  }

  close(): Promise<void> {
    for (const client of this.clients) client.close();
    return this.port.close();
  }

  private transport() {
    return this.port.transportFor({ peer: `client.test:${this.clients.length}`, tls: undefined });
  }
}

function benchTest(title: string, body: (bench: Bench) => Promise<void>): void {
  test(title, async () => {
    const bench = new Bench();
    await body(bench).finally(() => bench.close());
  });
}

benchTest("an empty server has its released limits, and a full one has its guarantees", async (bench) => {
  const limits = () =>
    (["connections", "watchers", "partial_requests"] as const).map((name) => bench.resource(name).limit);
  assert.equal(limits(), [4_096, 3_584, 256 * MIB]);
  const sources = () =>
    (["connections", "watchers"] as const).map((name) => bench.resource(name).limitSource);
  assert.equal(sources(), ["max_connections", "max_connections"]);
  bench.fill();
  assert.equal(sources(), ["memory", "memory"]);
  const connections = PLAN.guaranteedBytes.connections / CONNECTION_BYTES;
  assert.equal(limits(), [connections, (7 / 8) * connections, PLAN.guaranteedBytes.uploads]);
});

benchTest("100 clients that put 1 MiB at once are all served, a few at a time", async (bench) => {
  bench.stateBytes = PLAN.commonBytes - 45 * MIB;
  bench.memory.check();
  const responses = await Promise.all(times(100, () => new KvV1Client(bench.rpc()).put(LARGE_PUT)));
  for (const response of responses) assert.equal(response, SERVED);
  const limitBytes = bench.resource("request_memory").limit!;
  assert.ok(bench.mostRequestBytes <= limitBytes, `${bench.mostRequestBytes} of ${limitBytes} bytes`);
});

benchTest("stalled uploads do not keep a full server's room from another client", async (bench) => {
  bench.fill();
  const stalled = await Promise.all(times(6, () => bench.stall(900_000)));
  await until("uploads wait", () => bench.port.fairness.uploads.waitingCount > 0);
  assert.equal(await new KvV1Client(bench.rpc()).put(LARGE_PUT), SERVED);
  const { used, limit, refusals } = bench.resource("partial_requests");
  assert.ok(used <= limit! && refusals! > 0);
  for (const stream of stalled) stream.destroy();
});

benchTest("when the state grows, the quietest connections close, and other servers stay", async (bench) => {
  const peer = bench.rpc();
  await peer.call(ECHO, new Uint8Array(0));
  const clients = times(800, () => bench.rpc());
  await Promise.all(clients.map((client) => client.call(KV_NULL, undefined)));
  const active = clients.slice(0, 500);
  await Promise.all(active.map((client) => client.call(KV_NULL, undefined)));
  bench.fill();
  const { used, limit, refusals } = bench.resource("connections");
  assert.ok(used <= limit! && used > 0.9 * limit!, `${used} of ${limit}`);
  assert.is(refusals, 800 - used);
  await until("the clients have noticed", () => bench.disconnected.size === refusals);
  assert.not.ok([peer, ...active].some((client) => bench.disconnected.has(client)));
});

benchTest("a connection that renews a lease outlasts a crowd on a full server", async (bench) => {
  const holder = bench.rpc();
  await new KvV1Client(holder).leaseRenew({ leases: [Buffer.alloc(8)] });
  await Promise.all(times(800, () => bench.rpc().call(KV_NULL, undefined)));
  bench.fill();
  const { refusals } = bench.resource("connections");
  await until("the clients have noticed", () => bench.disconnected.size === refusals);
  assert.ok(refusals! > 0 && !bench.disconnected.has(holder));
});

benchTest("the large calls of other servers wait for no room", async (bench) => {
  const peers = times(12, () => bench.rpc());
  for (const peer of peers) await peer.call(ECHO, new Uint8Array(0));
  bench.fill();
  // This stands for clients' calls that take all room.
  bench.port.fairness.uploads.work(Number.MAX_SAFE_INTEGER);
  const replies = await Promise.all(peers.map((peer) => peer.call(ECHO, new Uint8Array(MIB))));
  assert.equal(
    replies.map(({ length }) => length),
    times(12, () => MIB),
  );
  assert.equal(
    [bench.resource("partial_requests").refusals, bench.resource("unread_responses").refusals],
    [0, 0],
  );
});

test.run();
