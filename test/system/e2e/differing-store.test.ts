// test-limit-ms: 90000
// test-budget-s: 15
/** A store with a wrong value, and with all checksums right, is found by comparison with the others. */
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { falsifyStore } from "../../support/falsify-store.ts";
import { withCluster } from "../../support/real-cluster.ts";

const EXIT_DAMAGED = 6;

test("a server whose store differs from the others' ends, they go on, and it is replaced as the manual says", () =>
  withCluster({}, async (cluster) => {
    const kv = cluster.client();
    for (let i = 1; i <= 20; i++) await kv.put(`key ${i}`, `value ${i}`);
    await cluster.settled();
    const damaged = await cluster.follower();
    await damaged.kill("SIGTERM");
    await falsifyStore(join(damaged.dataDir, "store.mdb"), 7, Buffer.from("value 8"));
    for (let start = 1; start <= 2; start++) {
      damaged.start();
      const { code, stderr } = await damaged.ended();
      assert.is(code, EXIT_DAMAGED, stderr);
      assert.match(
        stderr,
        /differs from that of servers \d and \d: at revision 2\d its hash is \d+, and theirs \d+/,
      );
      await kv.put("meanwhile", String(start));
    }
    const { code, stdout, stderr } = await cluster.kvClient("member", "remove", String(damaged.id));
    assert.is(code, 0, stdout + stderr);
    const successor = await cluster.add(damaged.port);
    await cluster.voting(...cluster.others(damaged));
    const read = await cluster.kvClient(`--server=${successor.address}`, "get", "key 7", "--serializable");
    assert.is(read.stdout, "value 7\n", read.stderr);
  }));

test.run();
