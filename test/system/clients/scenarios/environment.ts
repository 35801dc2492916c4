import { once } from "node:events";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import * as assert from "uvu/assert";
import { scratchDirectory } from "../../../support/scratch-directory.ts";
import { addressesOf, type Scenarios } from "./stage.ts";

export const ENVIRONMENT_SCENARIOS: Scenarios = {
  async "1.6: a client without servers reads SUNDIAL_SERVERS, and rejects an environment that it cannot follow"({
    drive,
    proxy,
    port,
    kv,
  }) {
    const [address] = addressesOf(port);
    const client = drive();
    proxy.redirect(undefined);
    await kv.put("environment", "found");
    const list = encodeURIComponent(` ${proxy.host}:${proxy.port} , ${address},`);
    await client.says(`setenv SUNDIAL_SERVERS ${list} → -`, "setenv SUNDIAL_CERTS → -");
    await client.says("setenv SUNDIAL_CONTEXT prod → -", "from-environment → -", "get environment → found");
    for (const invalid of [",", "db1", "db1:0", "db1:9001%20db2:9001", "db1:9001,db2"])
      await client.says(`setenv SUNDIAL_SERVERS ${invalid} → -`, "from-environment → names SUNDIAL_SERVERS");
    await client.says("setenv SUNDIAL_SERVERS → -", "from-environment → names SUNDIAL_CONTEXT");
    // This client is never used, because the default addresses do not belong to the test.
    await client.says("setenv SUNDIAL_CONTEXT → -", "from-environment → -");
  },

  async "1.6: a relay in SUNDIAL_SERVERS is called without the environment's certificates"({ drive, port }) {
    const directory = scratchDirectory();
    const path = join(directory, "a,b.sock");
    await using relay = createServer((socket) =>
      pipeline(socket, connect(port, "127.0.0.1"), socket, () => {}),
    );
    await once(relay.listen(path), "listening");
    const client = drive();
    try {
      await client.says(`setenv SUNDIAL_SERVERS ${encodeURIComponent(`unix:${path}`)} → -`);
      await client.says(`setenv SUNDIAL_CERTS ${encodeURIComponent(directory)} → -`, "from-environment → -");
      await client.says("put relayed v → #");
    } finally {
      client.signal("SIGKILL");
    }
  },
};

export const SECURE_ENVIRONMENT_SCENARIOS: Scenarios = {
  async "1.6: SUNDIAL_CERTS applies only to a client that was given neither servers nor certificates"({
    drive,
    port,
    secureServer,
  }) {
    const { cluster, folder } = await secureServer();
    const client = drive();
    await client.says(`setenv SUNDIAL_SERVERS ${cluster.addresses.join()} → -`);
    await client.says(`setenv SUNDIAL_CERTS ${encodeURIComponent(folder("admin"))} → -`);
    await client.says("from-environment → -", "put environment secure → #");
    await client.says(`from-environment ${encodeURIComponent(folder("bob"))} → -`);
    await client.says("get environment → secure", "put environment v → error DENIED");
    await client.says(`servers ${addressesOf(port)} → -`, "put given plain → #");
    await client.says(`servers ${cluster.addresses.join()} → -`);
    assert.match(await client.ask("within 2000 get environment"), /^error (DENIED|UNAVAILABLE)$/);
  },
};
