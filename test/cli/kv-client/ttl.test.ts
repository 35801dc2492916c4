import { test } from "uvu";
import * as assert from "uvu/assert";
import { withLocalServer } from "../../support/local-server.ts";
import { runKvClient } from "../../support/run-kv-client.ts";

test("ttl distinguishes an expiring key, a permanent key and a missing key", () =>
  withLocalServer(async (server) => {
    await runKvClient(server, ["put", "expiring", "1", "--ttl=1h"]);
    await server.kv.put("permanent", "1");
    assert.match((await runKvClient(server, ["ttl", "expiring"])).stdout, /^\d/);
    assert.is((await runKvClient(server, ["ttl", "permanent"])).stdout, "none\n");
    assert.is((await runKvClient(server, ["ttl", "missing"])).exitCode, 1);
  }));

test.run();
