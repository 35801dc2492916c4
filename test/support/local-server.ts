import { KV_VALUE_MAX } from "../../src/kv/gen/kv.ts";
import { KvClient } from "../../src/kv/index.ts";
import { KvServer } from "../../src/kv/native/process/server.ts";
import { freePorts } from "./free-ports.ts";
import { scratchDirectory } from "./scratch-directory.ts";

/** A real cluster of one server in the test's own process. Unlike `FakeCluster`, it has a real port, disk and clock. */
export interface LocalServer {
  readonly addresses: readonly string[];
  /** A client that is closed with the server. */
  readonly kv: KvClient;
  readonly server: KvServer;
}

/** Runs a test with an empty server, and stops the server however the test ends. */
export async function withLocalServer(test: (server: LocalServer) => Promise<void>): Promise<void> {
  const [port] = (await freePorts(1)) as [number];
  const address = `127.0.0.1:${port}`;
  const server = await KvServer.start({
    id: 1,
    host: "127.0.0.1",
    port,
    advertise: address,
    peers: { addresses: [], ids: new Map() },
    dataDir: scratchDirectory(),
    heartbeatMs: 100,
    suspectsEarly: false,
    electionTimeoutMs: 1_000,
    requestTimeoutMs: 30_000,
    connectionsLimit: 256,
    logRetainBytes: 1 << 20,
    limits: { valueBytes: KV_VALUE_MAX, rangeBytes: 1 << 20 },
    onEvent: () => {},
  });
  const kv = new KvClient({ servers: [address], timeoutMs: 60_000 });
  try {
    // The read returns once the server has elected itself.
    await kv.get("ready");
    await test({ addresses: [address], kv, server });
  } finally {
    kv.close();
    await server.stop();
  }
}
