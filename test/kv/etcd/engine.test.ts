import { test } from "uvu";
import * as assert from "uvu/assert";
import { EtcdEngine } from "../../../src/kv/etcd/engine.ts";
import { timedOut } from "../../../src/kv/etcd/errors.ts";
import { EtcdHealth } from "../../../src/kv/etcd/health.ts";
import type { ServerEvent } from "../../../src/kv/events/events.ts";
import { realRandom } from "../../../src/kv/front/real-ports.ts";
import { NO_REPORTS } from "../../../src/kv/front/reports.ts";
import { WatcherSlots } from "../../../src/kv/front/watcher-slots.ts";
import { KvStatus } from "../../../src/kv/gen/kv.ts";
import { callHandler } from "../../../src/kv/protocol/handlers.ts";
import { ProcessClock, SimulatedClock } from "../../support/simulated/clock.ts";
import { scriptedEtcd } from "./scripted-etcd.ts";

function engineWithoutEtcd(): EtcdEngine {
  return new EtcdEngine({
    etcd: { urls: [], tls: {}, user: undefined },
    requestTimeoutMs: 1_000,
    limits: { valueBytes: 1_024, rangeBytes: 1_024 },
    watcherSlots: new WatcherSlots(1),
    clock: new ProcessClock(new SimulatedClock(), 0),
    random: realRandom,
    reports: NO_REPORTS,
    portAlarms: () => 0,
    onEvent: () => {},
  });
}

test("a gateway serves its reports without etcd", async () => {
  const engine = engineWithoutEtcd();
  // Without the permissions, the gateway cannot know who may list its clients.
  assert.is((await callHandler(engine.kv, "clients", undefined)).result.status, KvStatus.KV_UNAVAILABLE);
  assert.equal(await callHandler(engine.kv, "journal", undefined), { header: engine.header, lines: [] });
});

test("a gateway accepts no secret from a caller", async () => {
  const { result } = await callHandler(engineWithoutEtcd().kv, "createSecret", {
    secret: new Uint8Array(32),
  });
  assert.equal(result, { status: KvStatus.KV_INVALID, message: "a gateway creates its secret itself" });
});

test("an unexpected error in a periodic health check is reported as a failure", async () => {
  const parts = scriptedEtcd();
  const members = { look: async () => ({ members: [], versions: [], strays: [] }) };
  const events: ServerEvent[] = [];
  const health = new EtcdHealth(
    { ...parts, members, restores: {} } as never,
    (event) => events.push(event),
    async () => {},
  );
  const outage = timedOut("etcd");
  parts.reads.read = () => Promise.reject(outage);
  await health.start();
  const error = new TypeError("a bug");
  parts.reads.read = () => Promise.reject(error);
  await parts.time.advance(1_000);
  assert.equal(events, [
    { kind: "etcdProblem", message: outage.message },
    { kind: "failed", error },
  ]);
});

test.run();
