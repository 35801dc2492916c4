/** A client and a server with a network between them that loses, doubles and reorders datagrams. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { RpcServer, RpcUdpClient } from "../../../src/oncrpc/index.ts";
import { hex, words } from "../../support/bytes.ts";
import { ECHO, echoService } from "../../support/echo-service.ts";
import { seededRandom } from "../../support/seeded-random.ts";
import { type Fate, type Fates, UdpProxy } from "../../support/udp-proxy.ts";

/** Serves ECHO through a bad network, and notes what is carried out. */
async function withNetwork(
  fates: Fates,
  use: (client: RpcUdpClient, carriedOut: string[], proxy: UdpProxy, server: RpcServer) => Promise<void>,
): Promise<void> {
  const carriedOut: string[] = [];
  const server = new RpcServer({
    services: [
      echoService((data) => {
        carriedOut.push(hex(data));
        // Every other call takes a turn or two.
        return carriedOut.length % 2 === 0 ? data : new Promise((done) => setImmediate(done, data));
      }),
    ],
  });
  const proxy = await UdpProxy.listen(await server.listenUdp(), fates);
  const client = new RpcUdpClient(proxy, {
    retransmission: { minMs: 10, maxMs: 20 },
  });
  try {
    await use(client, carriedOut, proxy, server);
  } finally {
    client.close();
    proxy.close();
    await server.close();
  }
}

/** Only the given datagrams of one side have another fate than to pass. */
function only(side: "client" | "server", fates: Readonly<Record<number, Fate>>): Fates {
  return (from, index) => (from === side ? (fates[index] ?? "passes") : "passes");
}

test("a call that is lost is sent again", () =>
  withNetwork(only("client", { 0: "lost", 1: "lost" }), async (client, carriedOut, proxy) => {
    assert.is(hex(await client.call(ECHO, words(7))), "00000007");
    assert.is(carriedOut.length, 1);
    assert.ok(proxy.sent.client >= 3 && client.stats.retransmissions >= 2);
  }));

test("a reply that is lost is sent again by the server, which does not carry out the call again", () =>
  withNetwork(only("server", { 0: "lost", 1: "lost" }), async (client, carriedOut, _proxy, server) => {
    assert.is(hex(await client.call(ECHO, words(7))), "00000007");
    assert.equal(carriedOut, ["00000007"]);
    assert.ok(server.stats.udp.duplicatesAnswered >= 2);
  }));

test("a call that arrives twice is carried out once, and answered twice; the second reply is dropped", () =>
  withNetwork(only("client", { 0: "twice", 1: "twice" }), async (client, carriedOut) => {
    for (const value of [7, 8]) assert.is(hex(await client.call(ECHO, words(value))), hex(words(value)));
    assert.equal(carriedOut, ["00000007", "00000008"]);
  }));

test("calls and replies that overtake each other find each other by their xids", () =>
  withNetwork(
    (_, index) => (index % 3 === 0 ? "late" : "passes"),
    async (client, carriedOut) => {
      const values = Array.from({ length: 30 }, (_, i) => words(i));
      const results = await Promise.all(values.map((value) => client.call(ECHO, value)));
      assert.equal(results.map(hex), values.map(hex));
      assert.is(carriedOut.length, 30);
    },
  ));

for (const seed of [1, 2, 3]) {
  test(`a network that does all of that at random (seed ${seed}): every call is carried out once and answered`, () => {
    const random = seededRandom(seed);
    const fates = (): Fate => {
      const draw = random();
      if (draw < 0.3) return "lost";
      if (draw < 0.5) return "twice";
      return draw < 0.7 ? "late" : "passes";
    };
    return withNetwork(fates, async (client, carriedOut) => {
      const callers = Array.from({ length: 10 }, async (_, caller) => {
        for (let i = 0; i < 20; i++) {
          const value = words(caller, i);
          assert.is(hex(await client.call(ECHO, value)), hex(value));
        }
      });
      await Promise.all(callers);
      assert.equal([carriedOut.length, new Set(carriedOut).size], [200, 200]);
      assert.ok(client.stats.retransmissions > 50);
    });
  });
}

test.run();
