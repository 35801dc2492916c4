/** A failed assertion ends a real server and names its rule, whichever `catch` block surrounds it. */

import { fileURLToPath } from "node:url";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type KvPutRes, KvStatus, KvV1Client, KvWhen } from "../../../src/kv/gen/kv.ts";
import { RpcError } from "../../../src/oncrpc/errors.ts";
import { run } from "../../support/child-programs.ts";
import { failureOf } from "../../support/failure.ts";
import { loaderFlags } from "../../support/loader-flags.ts";
import { type RealCluster, withServers } from "../../support/real-cluster.ts";
import type { RealServer } from "../../support/real-server.ts";

const PROGRAM = new URL("./buggy-server.ts", import.meta.url);
const EXIT_INTERNAL = 1;
const PATIENCE_MS = 60_000;

interface Started {
  readonly server: RealServer;
  readonly put: (key: string, sequence: number) => Promise<KvPutRes>;
}

/** Starts the only server of a cluster, and runs `use` once it leads. */
async function withBug(
  cluster: RealCluster,
  bug: string,
  use: (started: Started) => Promise<void>,
): Promise<void> {
  const server = cluster.variant(cluster.server(1), {
    executable: fileURLToPath(PROGRAM),
    nodeFlags: loaderFlags(PROGRAM),
    wrapper: ["env", `BUG=${bug}`],
  });
  server.start();
  await server.line(/elected leader/);
  const rpc = server.connect(PATIENCE_MS);
  const put: Started["put"] = (key, sequence) =>
    new KvV1Client(rpc).put({
      session: Buffer.from("session1"),
      sequence,
      key: Buffer.from(key),
      value: Buffer.from("value"),
      condition: { when: KvWhen.KV_ALWAYS },
    });
  await use({ server, put }).finally(() => rpc.close());
}

async function requireExit(server: RealServer, rule: string): Promise<void> {
  const { code, stderr } = await server.ended();
  assert.is(code, EXIT_INTERNAL, stderr);
  assert.match(stderr, `invariant violated: ${rule}`);
}

test("a retry that is applied again gets no response, and leaves nothing wrong on the disk", () =>
  withServers({ size: 1 }, async (cluster) => {
    await withBug(cluster, "retry", async ({ server, put }) => {
      assert.is((await put("key", 1)).result.status, KvStatus.KV_OK);
      assert.instance(await failureOf(put("key", 1)), RpcError);
      await requireExit(server, "the sequence of a session increases (sequence=1, lastSequence=1)");
    });
    await withBug(cluster, "none", async ({ put }) => {
      const { result } = await put("key", 2);
      assert.equal(result, { status: KvStatus.KV_OK, ok: { revision: 2, prevRevision: 1, keyVersion: 2 } });
    });
  }));

test("an assertion that fails while a write is evaluated does not become KV_UNCERTAIN", () =>
  withServers({ size: 1 }, (cluster) =>
    withBug(cluster, "evaluation", async ({ server, put }) => {
      await put("trigger", 1);
      assert.instance(await failureOf(put("key", 2)), RpcError);
      await requireExit(server, "a rule of ageAt (number=7)");
    }),
  ));

test("an assertion that fails in a handler ends the server, and not only the call", () =>
  withServers({ size: 1 }, (cluster) =>
    withBug(cluster, "read", async ({ server, put }) => {
      await put("trigger", 1);
      await cluster.kvClient("--timeout=1s", "get", "trigger");
      await requireExit(server, "a rule of peek");
    }),
  ));

test("an assertion that fails in background work that ignores errors ends the server", () =>
  withServers({ size: 1 }, (cluster) =>
    withBug(cluster, "measurement", async ({ server, put }) => {
      // The server may exit before it has sent the response.
      await Promise.allSettled([put("trigger", 1)]);
      await requireExit(server, "a rule of capacityWith");
    }),
  ));

test("an assertion that fails during a shutdown is reported", () =>
  withServers({ size: 1 }, (cluster) =>
    withBug(cluster, "shutdown", async ({ server, put }) => {
      await put("trigger", 1);
      server.signal("SIGTERM");
      await requireExit(server, "a rule of close");
    }),
  ));

for (const bug of ["assertion", "exception"])
  test(`--salvage --accept-loss keeps everything before an entry that fails with an ${bug}`, () =>
    withServers({ size: 1 }, async (cluster) => {
      const { dataDir } = cluster.server(1);
      let index = "";
      await withBug(cluster, bug, async ({ server, put }) => {
        await put("first", 1);
        await put("second", 2);
        await failureOf(put("poison", 3));
        const { code, stderr } = await server.ended();
        assert.is(code, EXIT_INTERNAL);
        index = /is poison.* while applying log entry (\d+)/.exec(stderr)![1]!;
      });
      const file = `${dataDir}.backup`;
      const program = [
        "env",
        `BUG=${bug}`,
        process.execPath,
        ...loaderFlags(PROGRAM),
        fileURLToPath(PROGRAM),
      ];
      const salvage = [...program, `--data-dir=${dataDir}`, `--salvage=${file}`];
      const refused = await run(salvage);
      assert.is(refused.code, EXIT_INTERNAL);
      assert.match(refused.stderr, `log entry ${index}; --salvage with --accept-loss keeps`);

      const { code, stderr } = await run([...salvage, "--accept-loss"]);
      assert.is(code, 0, stderr);
      assert.match(stderr, new RegExp(`up to revision 2, and lacks entr(y|ies) ${index} .*\\(1 KV_PUT`));

      cluster
        .variant(cluster.server(1), { dataDir: `${dataDir}-restored`, flags: [`--restore=${file}`] })
        .start();
      const kv = cluster.client({ timeoutMs: PATIENCE_MS });
      const pairs = await Promise.all(["first", "second", "poison"].map((key) => kv.get(key)));
      assert.equal(pairs.map(Boolean), [true, true, false]);
    }));

test.run();
