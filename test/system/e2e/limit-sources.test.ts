/** A real server reports what sets its limits. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvV1Client } from "../../../src/kv/gen/kv.ts";
import { limitSourcesIn } from "../../../src/kv/protocol/limit-sources.ts";
import { RpcClient, tcpTransport } from "../../../src/oncrpc/index.ts";
import { KV_SERVER, start } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { freePorts } from "../../support/free-ports.ts";
import { lackOfLinux, testThatNeeds } from "../../support/needs.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

/** Starts a server that may open 900 files, and waits until it reports these sources. */
async function expectSources(flags: readonly string[], expected: Record<string, string>): Promise<void> {
  const [port, http] = (await freePorts(2)) as [number, number];
  const limited = ["sh", "-c", 'ulimit -n 900 && exec "$@"', "sh", process.execPath, KV_SERVER];
  const server = start([
    ...limited,
    "--id=1",
    `--port=${port}`,
    `--http=${http}`,
    `--data-dir=${scratchDirectory()}`,
    "--key-memory-mib=64",
    ...flags,
  ]);
  const rpc = new RpcClient(tcpTransport({ host: "127.0.0.1", port }));
  try {
    await eventually("the server reports the sources", async () => {
      const sources = limitSourcesIn((await new KvV1Client(rpc).metrics()).metrics);
      for (const [name, source] of Object.entries(expected)) assert.is(sources.get(name), source, name);
      return true;
    });
  } finally {
    rpc.close();
    server.process.kill("SIGKILL");
  }
}

testThatNeeds(
  lackOfLinux(),
  "flags set the limits, except that on HTTP connections without --http-data",
  () =>
    expectSources(["--max-connections=100"], {
      connections: "max_connections",
      http_connections: "no_http_data",
      key_memory: "key_memory_mib",
    }),
);

testThatNeeds(lackOfLinux(), "a low limit on open files sets the limits of both ports", () =>
  expectSources(["--http-data"], {
    connections: "open_files",
    watchers: "open_files",
    http_connections: "open_files",
    http_waits: "open_files",
  }),
);

test.run();
