import { test } from "uvu";
import * as assert from "uvu/assert";
import { MemoryLimitReader } from "../../../../src/base/memory-limit.ts";
import type { LoggedEvent } from "../../../../src/kv/events/events.ts";
import { lineOf } from "../../../../src/kv/events/events.ts";
import { ClientPort, type PortOptions } from "../../../../src/kv/front/client-port.ts";
import { warnOfMemory } from "../../../../src/kv/front/monitor/memory-warnings.ts";
import { ProcessAccount } from "../../../../src/kv/front/process-account.ts";
import { KvSeverity } from "../../../../src/kv/gen/kv.ts";
import { MemoryAccount } from "../../../../src/kv/platform/memory-account.ts";
import { memoryPlan } from "../../../../src/kv/platform/memory-plan.ts";
import { eventually } from "../../../support/eventually.ts";

const MIB = 1 << 20;
const PLAN = memoryPlan(512 * MIB, "native");

/** A server with 512 MiB. It warns above 409.6 MiB, is exhausted from 480 MiB, and recovers up to 384 MiB. */
class Bench {
  private nowMs = 0;
  private usedMib = 0;
  private readonly kinds: string[] = [];
  private readonly account = new MemoryAccount(PLAN, () => this.usedMib * MIB);

  constructor() {
    warnOfMemory(this.account, { nowMs: () => this.nowMs }, ({ kind }) => this.kinds.push(kind));
  }

  /** Measures one figure each second, and returns the events. */
  measure(figuresMib: readonly number[]): string[] {
    for (const figure of figuresMib) {
      this.nowMs += 1_000;
      this.usedMib = figure;
      this.account.check();
    }
    return this.kinds.splice(0);
  }
}

function repeated(times: number, ...figures: number[]): number[] {
  return Array.from({ length: times }, () => figures).flat();
}

test("the first measurement above each threshold is reported", () => {
  const bench = new Bench();
  assert.equal(bench.measure([50, 409]), []);
  assert.equal(bench.measure([410]), ["memoryNearLimit"]);
  assert.equal(bench.measure([439]), []);
  assert.equal(bench.measure([440]), ["memoryExhausted"]);
});

test("a jump past both thresholds is reported once", () => {
  assert.equal(new Bench().measure([50, 500, 450]), ["memoryExhausted"]);
});

test("a figure that hovers around a threshold is reported once, however long that lasts", () => {
  const bench = new Bench();
  assert.equal(bench.measure(repeated(2_000, 300, 420)), ["memoryNearLimit"]);
  assert.equal(bench.measure(repeated(10, ...repeated(300, 400), 420)), []);
  assert.equal(bench.measure(repeated(2_000, 470, 490)), ["memoryExhausted"]);
});

test("the memory has recovered after a minute well below the threshold, and the next rise is reported", () => {
  const bench = new Bench();
  bench.measure([490]);
  assert.equal(bench.measure(repeated(59, 384)), []);
  assert.equal(bench.measure([384]), ["memoryRecovered"]);
  assert.equal(bench.measure(repeated(100, 384)), []);
  assert.equal(bench.measure([420, 490]), ["memoryNearLimit", "memoryExhausted"]);
});

test("a server that stays near its limit reports exhausted memory again after ten minutes without it", () => {
  const bench = new Bench();
  bench.measure([490]);
  assert.equal(bench.measure([...repeated(600, 420), 490]), ["memoryExhausted"]);
});

test("a listening port logs a warning with the figure, the limit and advice", async () => {
  let usedMib = 400;
  const events: LoggedEvent[] = [];
  const options: Partial<PortOptions> = {
    host: "127.0.0.1",
    port: 0,
    advertise: "127.0.0.1:1",
    connectionsLimit: 10,
    memory: new ProcessAccount(
      "native",
      new MemoryLimitReader(
        () => undefined,
        () => PLAN.totalBytes,
      ),
      () => usedMib * MIB,
    ),
    onEvent: (event) => events.push(event as LoggedEvent),
  };
  const port = new ClientPort(options as PortOptions, { engine: "native", dataFiles: 0, forServers: [] });
  await port.listen();
  try {
    assert.is(lineOf(events[1]!).text, "memory limit: 512 MiB (the machine's memory)");
    usedMib = 420;
    const event = await eventually("the warning", () =>
      events.find(({ kind }) => kind === "memoryNearLimit"),
    );
    assert.is(lineOf(event).severity, KvSeverity.KV_WARNING);
    assert.match(lineOf(event).text, "near the limit on the server's memory (420 MiB of 512 MiB); give");
  } finally {
    await port.close();
  }
});

test.run();
