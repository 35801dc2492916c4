import { test } from "uvu";
import * as assert from "uvu/assert";
import { ClusterLevel } from "../../../../src/kv/native/state/cluster-level.ts";
import { LeaseHistory } from "../../../../src/kv/native/state/lease-history.ts";
import type { Item } from "../../../../src/kv/native/state/section.ts";
import { LEASE_LEVEL } from "../../../../src/kv/protocol/feature-level.ts";

class Bench {
  readonly level = new ClusterLevel();
  readonly store = { revision: 0, oldestRevision: 0 };
  readonly disk = new Map<string, Item>();
  history = this.open();

  open(): LeaseHistory {
    const history = new LeaseHistory(this.level);
    for (const [id, item] of this.disk) history.restore(id, item);
    history.attach(this.store);
    return history;
  }

  restart(): void {
    for (const id of this.history.takeChanged()) {
      const item = this.history.save(id);
      if (item === undefined) this.disk.delete(id);
      else this.disk.set(id, structuredClone(item));
    }
    this.history = this.open();
  }
}

test("a leased record is remembered across restarts, until no readable revision shows it", () => {
  const bench = new Bench();
  bench.level.raise(LEASE_LEVEL);
  bench.store.revision = 9_000;
  for (const record of [7, 4_096]) bench.history.add(record);
  bench.store.revision = 9_002;
  bench.store.oldestRevision = 9_000;
  bench.restart();
  assert.equal(
    [6, 7, 8, 4_095, 4_096, 4_103].filter((record) => bench.history.has(record)),
    [7, 4_096],
  );
  assert.is(bench.history.completeFrom, 0);
  bench.store.oldestRevision = 9_002;
  bench.restart();
  assert.equal([...bench.disk.keys()], ["lease history"]);
});

test("revisions that an older release wrote are not covered", () => {
  const bench = new Bench();
  bench.level.raise(LEASE_LEVEL);
  bench.store.revision = 10;
  bench.restart();
  bench.store.revision = 20;
  bench.history = bench.open();
  bench.store.revision = 30;
  bench.restart();
  assert.is(bench.history.completeFrom, 20);
});

test("a cluster that never had leases saves nothing, and all its history is covered", () => {
  const bench = new Bench();
  bench.store.revision = 10;
  bench.restart();
  assert.equal([bench.disk.size, bench.history.completeFrom], [0, 0]);
});

test.run();
