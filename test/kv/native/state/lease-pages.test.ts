import { createHash } from "node:crypto";
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { StoreLeaseKind } from "../../../../src/kv/gen/store.ts";
import { LeaseTable } from "../../../../src/kv/native/state/leases.ts";
import { seededRandom } from "../../../support/seeded-random.ts";

/** What this test computes with the source of release 1.0.0. */
const RELEASED_DIGEST = "1a6a32988a8170d991817444bcff19442a8e92a8b2a92c7b80e0f7ab5cf7486b";
const FIRST_RECORD = 2 ** 40;

test("random changes give the same hashes and checkpoint items as in release 1.0.0", () => {
  const random = seededRandom(22);
  const below = (limit: number): number => Math.floor(random() * limit);
  const digest = createHash("sha256");
  const table = new LeaseTable();
  const ids = new Set<string>();
  for (let step = 1; step <= 20_000; step++) {
    const record = FIRST_RECORD + step;
    const earlier = FIRST_RECORD + below(step);
    const lease = table.ownerOf(earlier);
    const nowMs = 1e13 + step;
    const choice = below(5);
    if (lease === undefined) {
      const id = String.fromCharCode(...Array.from({ length: 8 }, () => below(256)));
      table.bind(table.begin(id, below(3) as StoreLeaseKind, below(2 ** 32), nowMs), record);
    } else if (choice === 0) table.renew(lease, nowMs, below(2 ** 32));
    else if (choice === 1) table.end(lease);
    else if (choice === 2) table.replaced(earlier, below(2) * record);
    else table.bind(lease, record);
    digest.update(`${table.hash} ${table.size}`);
    if (step % 2_000 > 0) continue;
    for (const id of table.takeChanged()) {
      digest.update(id).update(table.save(id)?.content ?? "removed");
      ids.add(id);
    }
  }
  assert.is(digest.digest("hex"), RELEASED_DIGEST);

  const restored = new LeaseTable();
  for (const id of ids) restored.restore(id, table.save(id)!);
  assert.equal([restored.hash, restored.size, restored.takeChanged()], [table.hash, table.size, []]);
});

test.run();
