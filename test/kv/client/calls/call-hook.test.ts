// test-alone
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { SpanKind, SpanStatusCode } from "@opentelemetry/api";
import { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } from "@opentelemetry/sdk-trace-node";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { traceCalls } from "../../../../examples/store/tracing.ts";
import { CallQueue } from "../../../../src/kv/client/calls/call-queue.ts";
import { type KvCallEnd, KvStatus, type KvUpdate, observeCalls } from "../../../../src/kv/index.ts";
import { parseAddress } from "../../../../src/oncrpc/index.ts";
import { answering } from "../../../support/fake-kv-server.ts";
import { clusterWithClient } from "../../../support/kv-cluster-client.ts";
import { turns } from "../../../support/until.ts";
import { codeOf, simulated, throttle } from "../stage.ts";

/** Returns the calls that both start and end while `work` runs. */
async function callsDuring(work: () => Promise<unknown>): Promise<KvCallEnd[]> {
  const calls: KvCallEnd[] = [];
  const stop = observeCalls(() => (end) => calls.push(end));
  await work().finally(stop);
  return calls;
}

simulated("a call's time in the queue is reported, even if it is never sent", async ({ kv }) => {
  throttle(kv, { callsInFlight: 1, delayMs: 200 });
  const [unsent, first, second] = await callsDuring(() =>
    Promise.allSettled([kv.get("a"), kv.get("b"), kv.get("c", { timeoutMs: 100 })]),
  );
  assert.equal([unsent!.outcome, unsent!.server, unsent!.attempts], ["UNAVAILABLE", undefined, 0]);
  assert.ok(unsent!.queuedMs >= 89);
  assert.is(first!.queuedMs, 0);
  assert.ok(second!.queuedMs >= 200 && second!.durationMs >= second!.queuedMs + 200);
});

simulated("a put with a TTL reports its wait for other such puts, and how that ends", async ({ kv }) => {
  throttle(kv, { callsInFlight: 5, delayMs: 200 });
  Object.assign(kv.core, { expiringWrites: new CallQueue(kv.core.world, 1) });
  const put = (timeoutMs: number): Promise<unknown> => kv.put("k", "v", { ttlMs: 30_000, timeoutMs });
  const calls = await callsDuring(() => Promise.allSettled([put(5_000), put(5_000), put(100)]));
  const [unsent, admitted, ...others] = calls.filter(({ operation }) => operation === "wait");
  assert.equal([unsent!.outcome, admitted!.outcome, others], ["UNAVAILABLE", "OK", []]);
  assert.ok(unsent!.queuedMs >= 89 && admitted!.queuedMs >= 400);
});

simulated("an update whose time runs out in its callback reports a failure", async ({ kv, sleep }) => {
  const work = (tx: KvUpdate): Promise<void> => sleep(200).then(() => tx.put("k", "v"));
  const calls = await callsDuring(() => codeOf(kv.update(work, { timeoutMs: 100 })));
  assert.equal(
    calls.map(({ operation, outcome }) => `${operation} ${outcome}`),
    ["wait UNAVAILABLE"],
  );
});

simulated("the upkeep of a registration and of a lock is in the background", async ({ kv, other, sleep }) => {
  await kv.register("service", "here");
  await kv.lock("lock");
  const calls = await callsDuring(() => other.delete("service").then(() => sleep(5_000)));
  const operationsOf = (background: boolean): string[] =>
    [...new Set(calls.filter((call) => call.background === background).map((call) => call.operation))].sort();
  assert.equal(operationsOf(false), ["delete"]);
  assert.equal(operationsOf(true), [
    "lease_grant",
    "lease_renew",
    "lease_revoke",
    "lock_wait",
    "txn",
    "watch",
  ]);
  kv.close();
});

simulated("status() is one call for each server", async ({ kv, cluster }) => {
  cluster.network.part(["kv"], [cluster.servers[0]!.address]);
  const calls = await callsDuring(() => kv.status());
  assert.equal(
    calls.map(({ operation, outcome }) => `${operation} ${outcome}`),
    ["status OK", "status OK", "status UNAVAILABLE"],
  );
});

test("both channels get the same object, which has no key or value", async () => {
  const { kv } = clusterWithClient(1);
  const channels = ["sundial:call:start", "sundial:call:end"];
  const messages: unknown[] = [];
  const record = (message: unknown): void => void messages.push(message);
  for (const name of channels) subscribe(name, record);
  await kv.put("key", "value");
  for (const name of channels) unsubscribe(name, record);
  kv.close();
  assert.is(messages.length, 2);
  assert.is(messages[0], messages[1]);
  assert.is(
    Object.keys(messages[0]!).join(),
    "operation,background,server,attempts,queuedMs,durationMs,outcome",
  );
});

test("a hook that rejects for every call causes one warning", async () => {
  const { kv } = clusterWithClient(1);
  const warnings: string[] = [];
  process.on("warning", ({ message }) => warnings.push(message));
  const stop = observeCalls(() => () => Promise.reject("a bug"));
  await Promise.all([kv.put("a", ""), kv.put("b", "")]).finally(stop);
  await turns(2);
  kv.close();
  assert.equal(warnings, ["the call hook has failed: 'a bug'"]);
});

test("the OpenTelemetry example exports the span of a put that failed over, under its caller's span", async () => {
  const exporter = new InMemorySpanExporter();
  const provider = new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] });
  provider.register();
  const tracer = provider.getTracer("test");
  const stop = traceCalls(tracer);
  const { cluster, kv } = clusterWithClient(2);
  cluster.servers[0]!.faultOf.set("KV_PUT", { kind: "hang-up", isApplied: false });
  const request = await tracer.startActiveSpan("request", (span) => kv.put("key", "value").then(() => span));
  cluster.servers[1]!.faultOf.set("KV_PUT", answering(KvStatus.KV_NO_SPACE));
  assert.is(await codeOf(kv.put("key", "value")), "NO_SPACE");
  stop();
  kv.close();

  await provider.forceFlush();
  const [put, refused] = exporter.getFinishedSpans();
  const { host, port } = parseAddress(cluster.addresses[1]!);
  assert.equal(
    [put!.name, put!.kind, put!.status.code],
    ["sundial put", SpanKind.CLIENT, SpanStatusCode.UNSET],
  );
  assert.is(put!.parentSpanContext?.spanId, request.spanContext().spanId);
  assert.equal(put!.attributes, {
    "db.system.name": "sundial",
    "db.operation.name": "put",
    "db.response.status_code": "OK",
    "server.address": host,
    "server.port": port,
    "sundial.attempts": 2,
    "sundial.queued_ms": 0,
  });
  assert.equal([refused!.parentSpanContext, refused!.status.code], [undefined, SpanStatusCode.ERROR]);
});

test.run();
