/** What charts show, from two looks at the counters of a server. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { figuresBetween } from "../../../../src/kv/front/monitor/figures.ts";
import type { KvMetric } from "../../../../src/kv/gen/kv.ts";

const START = "process_start_time_seconds";

function metrics(values: Readonly<Record<string, number>>): KvMetric[] {
  return Object.entries(values).map(([text, value]) => {
    const [, name, labels = ""] = /^(\w+)(?:\{(.*)\})?$/.exec(text)!;
    return { name: name!, labels, value };
  });
}

const calls = (procedure: string): string => `sundial_calls_total{procedure="${procedure}",status="OK"}`;
const bucket = (le: string): string => `sundial_call_seconds_bucket{procedure="put",le="${le}"}`;

test("rates are by the second, of what clients want, and without the looks of the page itself", () => {
  const before = metrics({
    [START]: 7,
    [calls("put")]: 100,
    [calls("get")]: 10,
    sundial_busy_seconds_total: 3,
  });
  const after = metrics({
    ...{ [START]: 7, [calls("put")]: 150, [calls("delete")]: 10, [calls("get")]: 30 },
    ...{ [calls("status")]: 5_000, [calls("watch")]: 9, sundial_busy_seconds_total: 4 },
  });
  const { writes, reads, busy, writeMs } = figuresBetween(before, after, 5);
  assert.equal([writes, reads, busy, writeMs], [12, 4, 0.2, null]);
});

test("failed requests are no traffic, but a missing key or lease and a conflict are", () => {
  const ended = (procedure: string, status: string): string => calls(procedure).replace("OK", status);
  const after = metrics({
    ...{ [START]: 7, [ended("put", "UNAVAILABLE")]: 8, [ended("put", "UNCERTAIN")]: 2 },
    ...{
      [ended("get", "NOT_FOUND")]: 2,
      [ended("get", "GONE")]: 1,
      [ended("get", "BUSY")]: 3,
      [ended("get", "ABANDONED")]: 1,
      [bucket("0.01")]: 10,
    },
  });
  const { writes, failedWrites, reads, failedReads, writeMs } = figuresBetween(
    metrics({ [START]: 7 }),
    after,
    1,
  );
  assert.equal([writes, failedWrites, reads, failedReads, writeMs], [0, 10, 3, 4, null]);
  assert.is(figuresBetween(after, [...after, ...metrics({ [ended("put", "CONFLICT")]: 5 })], 1).writes, 5);
});

test("99 of 100 calls took at most what lies within the range that the 99th is in", () => {
  const zero = { [bucket("0.01")]: 0, [bucket("0.02")]: 0, [bucket("+Inf")]: 0 };
  const look = (...counts: readonly number[]): number | null =>
    figuresBetween(
      metrics({ [START]: 7, ...zero }),
      metrics({
        ...{ [START]: 7, [bucket("0.01")]: counts[0]! },
        ...{ [bucket("0.02")]: counts[1]!, [bucket("+Inf")]: counts[2]! },
      }),
      1,
    ).writeMs;
  assert.is(look(98, 100, 100), 15);
  assert.is(look(100, 100, 100)! < 10, true);
  assert.is(look(50, 50, 100), 20);
});

test("a server that was started again counts from 0", () => {
  const before = metrics({ [START]: 7, [calls("put")]: 1_000 });
  assert.is(figuresBetween(before, metrics({ [START]: 8, [calls("put")]: 20 }), 5).writes, 4);
});

test.run();
