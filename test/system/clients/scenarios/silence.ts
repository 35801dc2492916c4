import * as assert from "uvu/assert";
import { eventually } from "../../../support/eventually.ts";
import { withHaproxy } from "../../../support/haproxy.ts";
import { withCluster } from "../../../support/real-cluster.ts";
import { TcpProxy } from "../../../support/tcp-proxy.ts";
import type { DriverOptions } from "../driver.ts";
import { addressesOf, NO_TIMEOUTS, outliveLease, type Scenarios, type Stage, timesSent } from "./stage.ts";

const DEFAULT_TTL_MS = 10_000;

interface Hang {
  readonly hungPort: number;
  readonly healthyPort: number;
  readonly options: DriverOptions;
  hang(): void;
}

/**
 * Two clients hold a lock and a lease through balancers, on the server that then hangs. From then on, every second
 * connection reaches the healthy server. The balancers start their rotations with different servers.
 */
function holdThroughHang(
  { drive, kv }: Stage,
  { hungPort, healthyPort, options, hang }: Hang,
): Promise<void> {
  return withHaproxy([hungPort, healthyPort], hungPort, (first) =>
    withHaproxy([healthyPort, hungPort], hungPort, async (second) => {
      const holders = [first, second].map(({ port }) => drive(options, addressesOf(port)));
      for (const [index, holder] of holders.entries())
        await holder.says(`lock balanced-${index} ${DEFAULT_TTL_MS} me → #`, `lease ${DEFAULT_TTL_MS} → -`);
      for (const balancer of [first, second]) await balancer.enable(healthyPort);
      await drive(options, addressesOf(second.port)).says("get balanced → -");
      hang();
      await outliveLease(kv, DEFAULT_TTL_MS);
      for (const holder of holders) await holder.says("held → true", "lease-held → true", "release → -");
    }),
  );
}

export const BALANCER_SCENARIOS: Scenarios = {
  async "2.4, 6.1: behind haproxy, a hung server costs no lock, with and without TLS"(stage) {
    const secure = await stage.secureServer();
    const proxy = await TcpProxy.listen(secure.port);
    const withTls = holdThroughHang(stage, {
      hungPort: proxy.port,
      healthyPort: secure.port,
      options: { certs: secure.folder("admin") },
      hang() {
        proxy.isHung = true;
      },
    });
    const withoutTls = withCluster({}, async (cluster) => {
      const leader = await cluster.leader();
      const follower = await cluster.follower();
      await holdThroughHang(stage, {
        hungPort: follower.port,
        healthyPort: leader.port,
        options: {},
        hang: () => follower.signal("SIGSTOP"),
      });
    });
    await Promise.all([withTls.finally(() => proxy.close()), withoutTls]);
  },
};

/** A machine that stands still for a second spoils a count, so those are repeated. A wrong client never passes. */
export const SILENCE_SCENARIOS: Scenarios = {
  async "2.4: the calls of a dead connection move to the spare that has responded"({ drive, proxy }) {
    const client = drive(NO_TIMEOUTS);
    await eventually("one new connection is enough", async () => {
      await client.says("get spare → -");
      const before = proxy.connections;
      proxy.dropSilently();
      await client.says("get spare → -");
      return proxy.connections === before + 1 || undefined;
    });
  },

  async "2.3: a slow server keeps its connection, and the spare is closed"({ drive, proxy }) {
    const client = drive(NO_TIMEOUTS);
    let round = 0;
    await eventually("the call is sent once", async () => {
      const key = `late-${round++}`;
      await client.says(`add ${key}-first → 1`);
      const before = proxy.connections;
      await proxy.holdReplies(async () => {
        await client.says(`start add ${key}-second → -`);
        await eventually("a spare is opened", () => proxy.connections > before || undefined);
      });
      await client.says("result → 1");
      await eventually("one connection is left", () => proxy.openConnections === 1 || undefined);
      return (timesSent(proxy, `${key}-second`) === 1 && proxy.connections === before + 1) || undefined;
    });
  },

  async "2.1: after STARTTLS, only the winner of a race between new connections begins a handshake"({
    drive,
    secureServer,
  }) {
    const secure = await secureServer();
    const handshakes = await eventually("two connections get their responses at once", async () => {
      const proxy = await TcpProxy.listen(secure.port);
      const responses = () => proxy.passed.filter(({ from }) => from === "server").length;
      try {
        const client = drive({ certs: secure.folder("admin") }, addressesOf(proxy.port));
        await proxy.holdReplies(async () => {
          await client.says("start get slow → -");
          await eventually("the spare has a response too", () => responses() >= 2 || undefined);
        });
        await client.says("result → -");
        if (proxy.connections > 2) return undefined;
        // A TLS record of the type "handshake", whose message is a ClientHello.
        const hellos = proxy.passed.filter(({ bytes }) => bytes[0] === 22 && bytes[5] === 1);
        // A client that sends no STARTTLS request begins each connection with its ClientHello.
        return { begun: hellos.length, expected: hellos[0] === proxy.passed[0] ? 2 : 1 };
      } finally {
        await proxy.close();
      }
    });
    assert.is(handshakes.begun, handshakes.expected);
  },

  async "6.1: a lock survives a server that is not silent, but completes no renewal"({
    drive,
    proxy,
    port,
    kv,
  }) {
    const client = drive({}, addressesOf(proxy.port, port));
    await client.says("lock cut-off 4000 me → #");
    proxy.resultDelayMs = 6_000;
    await outliveLease(kv, 4_000);
    await client.says("held → true");
  },
};
