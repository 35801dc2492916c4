import { existsSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { ServerEvent } from "../../../../src/kv/events/events.ts";
import { KvServer } from "../../../../src/kv/native/process/server.ts";
import { freePorts } from "../../../support/free-ports.ts";
import { scratchDirectory } from "../../../support/scratch-directory.ts";
import { until } from "../../../support/until.ts";

test("a server that is stopped while it writes down its cluster does that to the end, and nothing fails", async () => {
  const [port] = (await freePorts(1)) as [number];
  for (let round = 0; round < 10; round++) {
    const events: ServerEvent["kind"][] = [];
    const dataDir = scratchDirectory();
    const server = await KvServer.start({
      id: 1,
      host: "127.0.0.1",
      port,
      advertise: `localhost:${port}`,
      peers: { addresses: [], ids: new Map() },
      dataDir,
      heartbeatMs: 100,
      suspectsEarly: false,
      electionTimeoutMs: 1000,
      requestTimeoutMs: 1000,
      connectionsLimit: 10,
      logRetainBytes: 1 << 20,
      limits: { valueBytes: 1024, rangeBytes: 1024 },
      onEvent: ({ kind }) => events.push(kind),
    });
    // Its name while it is being written; after that it is brought to disk.
    await until(
      () => existsSync(join(dataDir, "identity.json.new")) || events.length > 1,
      "the cluster is being written",
    );
    await server.stop();
    assert.not(events.includes("failed"));
  }
});

test.run();
