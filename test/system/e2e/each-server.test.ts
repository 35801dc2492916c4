/** Whichever server a client knows, it is served as by any other (README). */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_CLIENT, run } from "../../support/child-programs.ts";
import { withCluster } from "../../support/real-cluster.ts";

test("a client that knows one server alone gets the same answers from each, with the number of copies", () =>
  withCluster({}, async (cluster) => {
    for (const { address, id } of cluster.servers) {
      const kvClient = (...args: string[]): ReturnType<typeof run> =>
        run([process.execPath, KV_CLIENT, `--server=${address}`, ...args]);
      const put = await kvClient("put", "--wait=10s", "key", `by ${id}`);
      assert.equal([put.stdout, put.stderr], ["OK (replicated to 3 nodes)\n", ""]);
      assert.is((await kvClient("get", "key")).stdout, `by ${id}\n`);
    }
  }));

test.run();
