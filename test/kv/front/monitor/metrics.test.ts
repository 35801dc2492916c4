/** What a server counts, and how Prometheus gets it. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { observed } from "../../../../src/kv/front/guard.ts";
import { ClientTable } from "../../../../src/kv/front/monitor/client-table.ts";
import { expose } from "../../../../src/kv/front/monitor/exposition.ts";
import {
  type DataHoldings,
  familiesOf,
  type ProcessHoldings,
} from "../../../../src/kv/front/monitor/families.ts";
import { Journal } from "../../../../src/kv/front/monitor/journal.ts";
import { Meters } from "../../../../src/kv/front/monitor/meters.ts";
import type { MetricFamily } from "../../../../src/kv/front/monitor/metric-family.ts";
import { Monitor } from "../../../../src/kv/front/monitor/monitor.ts";
import * as generated from "../../../../src/kv/gen/kv.ts";
import { KvConsistency, KvStatus, KvV1Client } from "../../../../src/kv/gen/kv.ts";
import { kvService } from "../../../../src/kv/protocol/handlers.ts";
import { memoryTransport, RpcClient, RpcServer } from "../../../../src/oncrpc/index.ts";
import type { CallContext } from "../../../../src/oncrpc/procedure.ts";
import { ROOT } from "../../../support/child-programs.ts";
import { ProcessClock, SimulatedClock } from "../../../support/simulated/clock.ts";
import { putDone } from "../../../support/write-results.ts";
import { DELETE_ARGS, KvServiceBench } from "../../native/support/kv-service-bench.ts";

const HOLDINGS: ProcessHoldings & DataHoldings = {
  connections: 4,
  keyMemoryBytes: 5_000,
  keyMemoryLimitBytes: 9_000,
  storeFileBytes: 32_768,
  logFileBytes: 65_536,
  diskPendingMs: 0,
  diskFreeBytes: 7_000_000,
  processorMs: 1_500,
  busyMs: 2_500,
  certificateEndMs: 9_000_000,
  expiringClients: [],
};

/** A server whose clock stands still until the test lets it go on, and a client of it. */
class Bench {
  readonly time: SimulatedClock = new SimulatedClock();
  readonly service: KvServiceBench = new KvServiceBench();
  readonly clock: ProcessClock = new ProcessClock(this.time, 0);
  readonly meters: Meters = new Meters(this.clock);
  readonly monitor: Monitor = new Monitor({
    meters: this.meters,
    resources: { read: () => [] },
    clients: new ClientTable(this.clock),
    mayAdminister: () => true,
    journal: new Journal(this.clock),
    engine: () => ({ kv: this.service.service, holdings: async () => HOLDINGS }),
    holdings: () => HOLDINGS,
    network: { link: () => assert.unreachable("nobody is asked") as never },
  });
  readonly client: KvV1Client;
  private readonly server = new RpcServer({
    services: [observed(kvService(this.service.service), this.meters.counterOf)],
  });
  private readonly rpc = new RpcClient(memoryTransport((stream) => this.server.serve(stream)));

  constructor() {
    this.client = new KvV1Client(this.rpc);
  }

  async family(name: string): Promise<MetricFamily> {
    const families = await this.monitor.families();
    return families.find((family) => family.name === name)!;
  }

  async close(): Promise<void> {
    this.rpc.close();
    await this.server.close();
  }
}

const NOBODY = {} as CallContext;
const key = Buffer.from("k");

test("calls are counted by procedure and status, and timed unless they wait by their nature", async () => {
  const bench = new Bench();
  bench.service.answer = putDone(1, 0, 1);
  await bench.client.put({ ...DELETE_ARGS, key, value: key });
  await bench.client.get({ key, revision: 0, consistency: KvConsistency.KV_SERIALIZABLE });
  await bench.client.get({ key, revision: 0, consistency: KvConsistency.KV_SERIALIZABLE });
  await bench.client.replicas({ revision: 0, waitMs: 0 });
  await bench.time.advance(3);
  const { samples } = await bench.family("sundial_calls_total");
  // Prometheus would see no increase in a series that begins at 1.
  assert.ok(samples.some(({ labels, value }) => labels["status"] === "FAILED" && value === 0));
  assert.equal(
    samples.filter(({ value }) => value > 0),
    [
      { labels: { procedure: "put", status: "OK" }, value: 1 },
      { labels: { procedure: "get", status: "NOT_FOUND" }, value: 2 },
      { labels: { procedure: "replicas", status: "OK" }, value: 1 },
    ],
  );
  const timed = (await bench.family("sundial_call_seconds")).samples.filter(
    ({ suffix }) => suffix === "_count",
  );
  assert.equal(
    timed.map(({ labels, value }) => [labels["procedure"], value]),
    [
      ["put", 1],
      ["get", 2],
    ],
  );
  await bench.close();
});

test("each alarm that a server can raise is a metric", async () => {
  const bench = new Bench();
  const { header, status } = await bench.monitor.status();
  // KV_ALARM_HISTORY_WAITS passes only between servers, and is never part of a status.
  const alarms = Object.entries(generated).flatMap(([name, value]) =>
    name.startsWith("KV_ALARM_") && name !== "KV_ALARM_HISTORY_WAITS" ? [value as number] : [],
  );
  const all = alarms.reduce((sum, alarm) => sum | alarm, 0);
  const families = familiesOf({
    ...{ meters: bench.meters, settings: [], holdings: HOLDINGS },
    status: { header, status: { ...status, alarms: all } },
  });
  const { samples } = families.find(({ name }) => name === "sundial_alarm")!;
  assert.is(samples.length, alarms.length);
  const inactive = samples.filter(({ value }) => value !== 1).map(({ labels }) => labels);
  assert.equal(inactive, []);
  const health = families.find(({ name }) => name === "sundial_health")!;
  assert.equal(health.samples[0]!.labels, { state: "blocked", cause: "disk_hung" });
  await bench.close();
});

test("a write of 40 ms is in the bucket up to 50 ms, and counts as failed where no majority took it", async () => {
  const bench = new Bench();
  const counter = bench.meters.counterOf("put");
  const beganMs = counter.began();
  await bench.time.advance(40);
  counter.ended(beganMs, { result: { status: KvStatus.KV_UNAVAILABLE, message: "" } }, NOBODY);
  await bench.time.advance(0);
  const { samples } = await bench.family("sundial_call_seconds");
  const bucket = (le: string): number | undefined => samples.find(({ labels }) => labels["le"] === le)?.value;
  assert.equal([bucket("0.025"), bucket("0.05"), bucket("+Inf")], [0, 1, 1]);
  assert.is(samples.find(({ suffix }) => suffix === "_sum")?.value, 0.04);
  assert.is((await bench.family("sundial_proposals_failed_total")).samples[0]!.value, 1);
  await bench.close();
});

test("calls that began in different turns and end in one have times of their own", async () => {
  const bench = new Bench();
  const counter = bench.meters.counterOf("get");
  const first = counter.began();
  await bench.time.advance(20);
  const second = counter.began();
  await bench.time.advance(3);
  for (const beganMs of [first, second, second]) counter.ended(beganMs, undefined, NOBODY);
  await bench.time.advance(0);
  assert.is(counter.times.sumMs, 23 + 3 + 3);
  assert.equal(
    [...counter.times.counts].filter((count) => count > 0),
    [2, 1],
  );
  await bench.close();
});

test("Prometheus gets its text format, and OpenMetrics on request: _total, # EOF, and quoted labels", async () => {
  const help = "What it is.";
  const samples = [{ labels: { status: 'a "b"\n' }, value: 2 }];
  const families: MetricFamily[] = [
    { name: "x_total", type: "counter", help, samples },
    { name: "y", type: "gauge", help, samples: [{ labels: {}, value: Number.POSITIVE_INFINITY }] },
  ];
  const plain = await expose(families, false);
  const open = await expose(families, true);
  assert.is(
    plain.text,
    `# HELP x_total ${help}\n# TYPE x_total counter\nx_total{status="a \\"b\\"\\n"} 2\n\n# HELP y ${help}\n# TYPE y gauge\ny +Inf\n`,
  );
  assert.match(plain.contentType, "version=0.0.4");
  assert.match(open.text, /^# HELP x What it is\.\n# TYPE x counter\nx_total\{/);
  assert.match(open.text, /\n# EOF\n$/);
  assert.match(open.contentType, "application/openmetrics-text");
});

test("KV_METRICS has the same numbers as Prometheus gets, and docs/reference/metrics.md explains each", async () => {
  const bench = new Bench();
  const families = await bench.monitor.families();
  const told = await bench.monitor.metrics();
  assert.equal(
    told.find(({ labels }) => labels === 'file="log"'),
    { name: "sundial_file_bytes", labels: 'file="log"', value: HOLDINGS.logFileBytes },
  );
  const manual = readFileSync(join(ROOT, "docs/reference/metrics.md"), "utf8");
  const explained = [...manual.matchAll(/^\| `(\w+)/gm)].map(([, name]) => name!);
  assert.equal(families.map(({ name }) => name).sort(), explained.sort());
  await bench.close();
});

test.run();
