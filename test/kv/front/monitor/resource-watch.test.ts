import { readFileSync } from "node:fs";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { resourceFamilies } from "../../../../src/kv/front/monitor/resource-families.ts";
import { ResourceWatch } from "../../../../src/kv/front/monitor/resource-watch.ts";
import { RESOURCE_NAMES, WARNING_SHARE } from "../../../../src/kv/protocol/resources.ts";

class Bench {
  nowMs = 0;
  readonly leases = { used: 100, limit: 100, refusals: 0 };
  readonly changes: boolean[] = [];
  readonly watch = new ResourceWatch({ nowMs: () => this.nowMs }, ({ refusing }) =>
    this.changes.push(refusing),
  );

  constructor() {
    this.watch.add({ leases: () => this.leases });
  }

  pass(seconds: number, refusalsPerSecond = 0): void {
    for (let second = 0; second < seconds; second++) {
      this.nowMs += 1_000;
      this.leases.refusals += refusalsPerSecond;
      this.watch.check();
    }
  }
}

test("neither a full resource nor separate bursts of refusals are a problem", () => {
  const bench = new Bench();
  bench.pass(100);
  bench.leases.used = 10;
  for (let burst = 0; burst < 5; burst++) {
    bench.pass(2, 1_000);
    bench.pass(10);
  }
  assert.equal(bench.changes, []);
});

test("lasting refusals are reported once, and the report ends when there is room again", () => {
  const bench = new Bench();
  bench.pass(20, 1);
  bench.pass(10);
  assert.equal([bench.watch.isAnyRefusing, bench.changes], [true, [true]]);
  bench.leases.used = 10;
  bench.pass(1);
  assert.equal([bench.watch.isAnyRefusing, bench.changes], [false, [true, false]]);
});

test("infrequent refusals at a full resource are reported until they stop", () => {
  const bench = new Bench();
  for (let refusal = 0; refusal < 4; refusal++) {
    bench.pass(1, 1);
    bench.pass(40);
  }
  assert.equal(bench.changes, [true]);
  bench.pass(20);
  assert.equal(bench.changes, [true, false]);
});

test("the largest holder is summed over its connections, and is named only on request", () => {
  const { watch } = new Bench();
  const held = [
    ["ann", 2],
    ["bob", 3],
    ["ann", 2],
  ] as const;
  watch.add({ connections: () => ({ used: 7, holders: () => held }) });
  assert.equal(watch.read(true)[0]!.holder, { name: "ann", used: 4 });
  assert.is(watch.read(false)[0]!.holder, null);
});

test("the ratio for the alert omits resources that are unlimited, unknown or normally full", () => {
  const { watch } = new Bench();
  watch.add({
    data: () => ({ used: 5, limit: Number.POSITIVE_INFINITY }),
    history: () => ({ used: 9, limit: 9 }),
    open_files: () => undefined,
  });
  const ratios = resourceFamilies(watch.read(false)).find(
    ({ name }) => name === "sundial_resource_usage_ratio",
  );
  assert.equal(ratios!.samples, [{ labels: { resource: "leases" }, value: 1 }]);
});

test("the manual lists every resource, and the alert rule has the table's threshold", () => {
  const read = (path: string): string =>
    readFileSync(new URL(`../../../../${path}`, import.meta.url), "utf8");
  const [section] = /## Resources.*?\n## /s.exec(read("docs/reference/limits.md"))!;
  assert.equal([...section.matchAll(/`(\w+)`/g)].map(([, name]) => name).sort(), RESOURCE_NAMES.toSorted());
  const [, threshold] = /sundial_resource_usage_ratio.* > (.+)/.exec(read("ops/prometheus-rules.yaml"))!;
  assert.is(Number(threshold), WARNING_SHARE);
});

test.run();
