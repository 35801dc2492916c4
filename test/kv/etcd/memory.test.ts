// test-budget-s: 40
/** What a gateway's engine requests from a real etcd and holds, when it has little memory. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EtcdEngine } from "../../../src/kv/etcd/engine.ts";
import { GrpcSession } from "../../../src/kv/etcd/grpc-session.ts";
import { realClock, realRandom } from "../../../src/kv/front/real-ports.ts";
import { NO_REPORTS } from "../../../src/kv/front/reports.ts";
import { WatcherSlots } from "../../../src/kv/front/watcher-slots.ts";
import { KV_WATCH_PREVIOUS, KvConsistency, KvStatus, KvWhen } from "../../../src/kv/gen/kv.ts";
import { MemoryAccount } from "../../../src/kv/platform/memory-account.ts";
import { memoryPlan } from "../../../src/kv/platform/memory-plan.ts";
import { callHandler } from "../../../src/kv/protocol/handlers.ts";
import type { ArgsOf, KvName, ResOf } from "../../../src/kv/protocol/procedures.ts";
import { testWithEtcd } from "../../support/real-etcd.ts";
import { txnArgs } from "../../support/transactions.ts";
import { B, firstTurn, granted, under } from "../../system/behaviour/caller.ts";
import { numbered } from "./support.ts";

const MIB = 1 << 20;
const NOW = { revision: 0, consistency: KvConsistency.KV_LINEARIZABLE };
const ALWAYS = { when: KvWhen.KV_ALWAYS } as const;
const KEYS = numbered("k/", 20);

interface Gateway {
  readonly engine: EtcdEngine;
  /** Makes a call on a connection of its own. */
  call<N extends KvName>(name: N, args: ArgsOf<N>): Promise<ResOf<N>>;
  /** Leaves each share only its guarantee. */
  exhaustMemory(): void;
}

/** Runs an engine in this process. Each of `KEYS` has a value of 1 MiB, filled with the key's index. */
async function withGateway(
  urls: readonly string[],
  body: (gateway: Gateway) => Promise<void>,
): Promise<void> {
  let measuredBytes = 0;
  const memory = new MemoryAccount(memoryPlan(256 * MIB, "gateway"), () => measuredBytes);
  const engine = new EtcdEngine({
    acceptsUnsafeVersion: true,
    etcd: { urls, tls: {}, user: undefined },
    requestTimeoutMs: 60_000,
    limits: { valueBytes: MIB, rangeBytes: MIB },
    watcherSlots: new WatcherSlots(100),
    memory,
    clock: realClock,
    random: realRandom,
    reports: NO_REPORTS,
    portAlarms: () => 0,
    onEvent: () => {},
  });
  const call: Gateway["call"] = (name, args) =>
    callHandler(engine.kv, name, args, {
      peer: "client",
      budget: { turns: { isThrottled: false } },
      onGone: () => () => {},
    });
  const exhaustMemory = (): void => {
    measuredBytes = 1024 * MIB;
    memory.check();
  };
  try {
    await call("watch", watchFrom(0));
    for (const [at, key] of KEYS.entries())
      await call("put", { ...firstTurn(), key: B(key), value: Buffer.alloc(MIB, at), condition: ALWAYS });
    await body({ engine, call, exhaustMemory });
  } finally {
    engine.leave();
    engine.stop();
  }
}

function watchFrom(from: number): ArgsOf<"watch"> {
  return { cluster: 0, from, spans: [under("k/")], flags: 0, waitMs: 0, gatherMs: 0 };
}

/** Runs `work`, and returns the most bytes of responses that were arriving at the same time. */
async function peakArrivingBytes(work: () => Promise<unknown>): Promise<number> {
  const { unary } = GrpcSession.prototype;
  let arrivingBytes = 0;
  let peakBytes = 0;
  GrpcSession.prototype.unary = function (call, ...rest) {
    let ownBytes = 0;
    const accepts = (bytes: number): boolean => {
      if (call.accepts?.(bytes) === false) return false;
      ownBytes = bytes;
      arrivingBytes += bytes;
      peakBytes = Math.max(peakBytes, arrivingBytes);
      return true;
    };
    return unary.call(this, { ...call, accepts }, ...rest).finally(() => {
      arrivingBytes -= ownBytes;
    });
  };
  await work().finally(() => {
    GrpcSession.prototype.unary = unary;
  });
  return peakBytes;
}

testWithEtcd("every kind of large read waits for room", {}, ({ urls }) =>
  withGateway(urls, async ({ engine, call, exhaustMemory }) => {
    exhaustMemory();
    const { limit } = engine.gauges.etcd_results!()!;
    const { revision } = engine.header;
    const reads: Record<string, (key: string) => Promise<{ result: { status: KvStatus } }>> = {
      get: (key) => call("get", { ...NOW, key: B(key) }),
      serializable: (key) => call("get", { ...NOW, key: B(key), consistency: KvConsistency.KV_SERIALIZABLE }),
      past: (key) => call("get", { ...NOW, key: B(key), revision }),
      range: (key) => call("range", { ...NOW, start: B(key), end: B("k0"), limit: 1 }),
      history: (key) => call("history", { ...NOW, key: B(key), limit: 1 }),
      txn: (key) => call("txn", { ...txnArgs([{ ops: [{ kind: "KV_OP_GET", key }] }]), ...firstTurn() }),
    };
    for (const [name, read] of Object.entries(reads)) {
      const peakBytes = await peakArrivingBytes(async () => {
        const all = KEYS.map(async (key) => assert.is((await read(key)).result.status, KvStatus.KV_OK, name));
        if (name === "get") {
          const deletion = call("delete", { ...firstTurn(), key: B("none"), condition: ALWAYS });
          assert.ok(engine.gauges.etcd_requests!()!.used < KEYS.length, "waiting calls are not in flight");
          assert.is((await deletion).result.status, KvStatus.KV_NOT_FOUND);
        }
        await Promise.all(all);
      });
      assert.ok(2 * peakBytes <= limit!, `${name}: ${peakBytes} bytes`);
      assert.is(engine.gauges.etcd_results!()!.used, 0, name);
    }
  }),
);

testWithEtcd(
  "large values stay within the limit when many small reads have opened the window",
  {},
  ({ urls }) =>
    withGateway(urls, async ({ engine, call, exhaustMemory }) => {
      exhaustMemory();
      const get = (key: string) => call("get", { ...NOW, key: B(key) });
      const peakBytes = await peakArrivingBytes(async () => {
        const answers = await Promise.all([...numbered("none/", 500), ...KEYS, ...KEYS].map(get));
        assert.equal(
          answers.slice(500).map(({ result }) => "pair" in result && result.pair.value[MIB - 1]),
          [...KEYS.keys(), ...KEYS.keys()],
        );
      });
      assert.ok(peakBytes < 12 * MIB, `${peakBytes} bytes`);
      assert.is(engine.gauges.etcd_results!()!.used, 0);
    }),
);

testWithEtcd(
  "the change cache shrinks with the memory, and its watchers catch up in fragments",
  {},
  ({ urls }) =>
    withGateway(urls, async ({ engine, call, exhaustMemory }) => {
      const keysSince = async (first: number): Promise<number> => {
        let keys = 0;
        for (let from = first; keys < KEYS.length;) {
          const { events, next } = granted((await call("watch", watchFrom(from))).result);
          keys += events.length;
          from = next;
        }
        return keys;
      };
      await keysSince(2);
      assert.ok(engine.gauges.etcd_change_cache!()!.used > 8 * MIB);
      exhaustMemory();
      const { used, limit } = engine.gauges.etcd_change_cache!()!;
      assert.ok(used <= limit! && limit! <= 2 * MIB);
      assert.is(await keysSince(2), KEYS.length);
    }),
);

testWithEtcd("a large deletion is not kept whole, and each watcher gets its previous value", {}, (etcd) =>
  withGateway(etcd.urls, async ({ engine, call }) => {
    const watch = async (from: number, key: string) => {
      const spans = [{ start: B(key), end: B(`${key}\0`) }];
      return granted((await call("watch", { ...watchFrom(from), spans, flags: KV_WATCH_PREVIOUS })).result);
    };
    const cachedBytes = () => engine.gauges.etcd_change_cache!()!.used;
    const { next } = await watch(0, "none");
    await call("watch", watchFrom(next));
    const before = cachedBytes();
    await etcd.ctl("del", "--prefix", "k/");
    for (const [at, key] of KEYS.entries()) {
      const { events } = await watch(next, key);
      assert.ok(Buffer.alloc(MIB, at).equals(events[0]!.previous!.value), key);
    }
    assert.ok(cachedBytes() > before && cachedBytes() < before + 6 * MIB);
    assert.is(engine.gauges.etcd_results!()!.used, 0);
  }),
);

test.run();
