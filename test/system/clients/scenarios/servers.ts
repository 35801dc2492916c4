import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import * as assert from "uvu/assert";
import { eventually } from "../../../support/eventually.ts";
import { FakeKvServer } from "../../../support/fake-kv-server.ts";
import { withCluster } from "../../../support/real-cluster.ts";
import { TcpProxy } from "../../../support/tcp-proxy.ts";
import {
  addressesOf,
  NO_TIMEOUTS,
  next,
  positionsIn,
  repeatUntil,
  type Scenarios,
  timesSent,
} from "./stage.ts";

export const SERVER_SCENARIOS: Scenarios = {
  "1.1, 2.3, 7.1: calls and watches go on when a server is killed, and when one hangs": ({ drive }) =>
    withCluster({}, async (cluster) => {
      for (const [round, signal] of (["SIGKILL", "SIGSTOP"] as const).entries()) {
        const victim = await cluster.leader();
        const servers = [victim, ...cluster.others(victim)].map(({ address }) => address);
        const client = drive({}, servers);
        await client.says(`watch ${round} → -`);
        assert.is(await next(client), "ready");
        await client.says(`add ${round} → 1`);
        victim.signal(signal);
        await client.says(`add ${round} → 2`, `get ${round} → 2`);
        for (const sum of [1, 2]) assert.is(await next(client), `changes put,${round},${sum}`);
        if (signal === "SIGKILL") await victim.ended().then(() => victim.start());
      }
    }),

  async "1.2: calls get past more servers that hang than one call has time for"({ drive, port }) {
    const hung = [1, 2].map(() =>
      createServer((socket) => socket.on("error", () => {}).resume()).listen(0, "127.0.0.1"),
    );
    await Promise.all(hung.map((server) => once(server, "listening")));
    try {
      const ports = [...hung.map((server) => (server.address() as AddressInfo).port), port];
      const client = drive(
        { timeoutMs: 500 },
        ports.map((one) => `127.0.0.1:${one}`),
      );
      await eventually("it is answered", async () => (await client.ask("get k")) === "-" || undefined);
    } finally {
      for (const server of hung) server.close();
    }
  },

  async "2.1: a server that is slow to take each connection is reached, with one fresh connection at a time"(
    stage,
  ) {
    const secure = await stage.secureServer();
    const cases = [2_500, 8_000].flatMap((delayMs) => [
      { delayMs, port: stage.port, options: {} },
      { delayMs, port: secure.port, options: { certs: secure.folder("admin") } },
    ]);
    const reach = async ({ delayMs, port, options }: (typeof cases)[number]) => {
      const proxy = await TcpProxy.listen(port);
      try {
        proxy.acceptDelayMs = delayMs;
        await stage.drive({ ...options, timeoutMs: 30_000 }, addressesOf(proxy.port)).says("get slow → -");
        // An attempt lasts at least 1.5 s, and has a connection and a probe.
        assert.ok(
          proxy.connections <= 2 * Math.ceil(1 + delayMs / 1_500),
          `${proxy.connections} connections at ${delayMs} ms`,
        );
      } finally {
        await proxy.close();
      }
    };
    await Promise.all(cases.map(reach));
  },

  async "2.1: silent connections do not keep a call from a fresh one"(stage) {
    const secure = await stage.secureServer();
    const cases = [2, 3].flatMap((silent) => [
      { silent, port: stage.port, options: {} },
      { silent, port: secure.port, options: { certs: secure.folder("admin") } },
    ]);
    const reach = async ({ silent, port, options }: (typeof cases)[number]) => {
      const proxy = await TcpProxy.listen(port);
      try {
        proxy.silentConnections = silent;
        // The call would time out if it waited for a connection that is kept.
        await stage.drive({ ...options, timeoutMs: 14_000 }, addressesOf(proxy.port)).says("get slow → -");
      } finally {
        await proxy.close();
      }
    };
    await Promise.all(cases.map(reach));
  },

  "1.3: another cluster at the address is neither read nor written": ({ drive, proxy }) =>
    withCluster({ size: 1 }, async (other) => {
      const client = drive();
      await client.says("watch other/ → -");
      const [position] = positionsIn(await client.ask("next"));
      proxy.redirect(other.server(1).port);
      for (const call of ["get other/k", "put other/k v", "next"])
        await client.says(`${call} → error OTHER_CLUSTER`);
      await drive().says("count other/ → 0", `watch other/ ${position} → -`, "next → error OTHER_CLUSTER");
    }),

  async "1.1: later calls stay with the server that responded"({ drive, proxy, port }) {
    const client = drive({}, addressesOf(proxy.port, port));
    proxy.redirect(undefined);
    await client.says("get k → -");
    assert.ok(proxy.connections > 0);
    proxy.redirect(port);
    await client.says("put stayed v → #", "get stayed → v");
    assert.is(timesSent(proxy, "stayed"), 0);
  },

  async "1.2: calls that time out or are cancelled get past a server that responds only to pings"({ drive }) {
    const stalled = new FakeKvServer(1);
    const healthy = new FakeKvServer(2);
    stalled.faultOf.set("KV_GET", { kind: "silence", isApplied: false });
    const servers = [await stalled.listen(), await healthy.listen()];
    try {
      const cancelling = drive({}, servers);
      await eventually("a call reaches the healthy server", async () => {
        const before = stalled.calls.length;
        await cancelling.says("start get k → -");
        await eventually(
          "it is sent",
          () => stalled.calls.length + healthy.calls.length > before || undefined,
        );
        await cancelling.says("cancel → -");
        await cancelling.ask("result");
        return healthy.calls.length > 0 || undefined;
      });
      await repeatUntil(drive({}, servers), "within 200 get k", /^-$/);
    } finally {
      await Promise.all([stalled.close(), healthy.close()]);
    }
  },

  async "1.2, 2.3: short lock waits and a watch get past a hung server"({ drive, proxy, port }) {
    proxy.isHung = true;
    const client = drive({}, addressesOf(proxy.port, port));
    await repeatUntil(client, "within 500 lock past-hung 10000 me", /^\d+$/);
    await client.says("release → -", "watch past-hung → -");
    assert.is(await next(client), "ready");
  },

  async "1.4: a client can prefer the nearest server, and returns to it after a failure"({
    drive,
    proxy,
    port,
  }) {
    const far = await TcpProxy.listen(port, { delayMs: 150 });
    const client = drive({}, addressesOf(far.port, proxy.port));
    const usesNearest = (key: string): Promise<number> =>
      eventually("the nearest server is used", async () => {
        await client.says(`get ${key} → -`);
        return timesSent(proxy, key) || undefined;
      });
    try {
      await client.says("nearest → -");
      await usesNearest("before-failure");
      proxy.redirect(undefined);
      await client.says("get during-failure → -");
      proxy.redirect(port);
      await usesNearest("after-failure");
    } finally {
      await far.close();
    }
  },

  async "2.2: calls that time out do not disturb another call"({ drive, proxy }) {
    const client = drive();
    await client.says("get k → -");
    proxy.delayMs = 80;
    await client.says("start add undisturbed → -");
    for (let call = 0; call < 10; call++) await client.says("within 20 get k → error UNAVAILABLE");
    await client.says("result → 1");
    assert.is(timesSent(proxy, "undisturbed"), 1);
  },

  async "2.3: a server that starts to hang is left before any timeout"({ drive, proxy, port }) {
    const client = drive(NO_TIMEOUTS, addressesOf(proxy.port, port));
    await client.says("add hangs → 1");
    proxy.isHung = true;
    await client.says("add hangs → 2");
  },

  async "2.4: a connection that was dropped silently is replaced before any timeout"({ drive, proxy }) {
    const client = drive(NO_TIMEOUTS);
    await client.says("add dropped → 1");
    proxy.dropSilently();
    await client.says("add dropped → 2");
  },

  async "2.5: a silent server is left when the cluster continues without it, and no sooner"({ drive }) {
    const reports = [
      { leader: 1, unreachable: [] },
      { leader: 2, unreachable: [3] },
      { leader: 1, unreachable: [1] },
      { leader: 0, unreachable: [1] },
      { leader: 0, unreachable: [1] },
      { leader: 2, unreachable: [1] },
    ];
    // On a slow machine, rule 2.3 can end the connection first.
    await eventually("the client moves after the last report", async () => {
      const silent = new FakeKvServer(1);
      const other = new FakeKvServer(2);
      const client = drive(NO_TIMEOUTS, [await silent.listen(), await other.listen()]);
      let requests = 0;
      try {
        await client.says("get k → -");
        other.onStatus = () => Object.assign(other, reports[requests++]);
        silent.isHung = true;
        await client.says("get k → -");
        return requests === reports.length || undefined;
      } finally {
        client.signal("SIGKILL");
        await Promise.all([silent.close(), other.close()]);
      }
    });
  },

  async "1.5: a watch, a lock and calls move to a member that the client has discovered"({
    drive,
    proxy,
    port,
    kv,
  }) {
    const client = drive();
    await client.says("discover → -", "watch moved/ → -", "lock locks/moved 60000 me → #");
    assert.is(await next(client), "ready");
    await eventually("the members are listed", () =>
      proxy.passed.find(({ bytes }) => Buffer.from(bytes).includes(`:${port}`)),
    );
    await client.says("get moved/k → -");
    proxy.redirect(undefined);
    await client.says("put moved/k v → #", "release → -");
    assert.is(await next(client), "changes put,moved/k,v");
    assert.is(await kv.count({ prefix: "locks/moved/", withLocks: true }), 0);
  },
};
