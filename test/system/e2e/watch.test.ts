// test-limit-ms: 120000
// test-budget-s: 25
/** Watching real servers, from the command line and from C. */

import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvStatus, KvV1Client } from "../../../src/kv/gen/kv.ts";
import { KV_CLIENT, ROOT, type RunningProgram, start } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { type RealCluster, withCluster } from "../../support/real-cluster.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { compileGenerated, compileProgram, missingCPackages, rpcgen } from "../../support/stock-rpcgen.ts";

const watch = (cluster: RealCluster, ...args: string[]): RunningProgram =>
  start([process.execPath, KV_CLIENT, `--server=${cluster.addresses.join()}`, "watch", ...args]);

const saying = (program: RunningProgram, text: string): Promise<true> =>
  eventually(`it says ${text}`, () => (program.stdout().includes(text) ? true : undefined));

test("kill -9 of each server in turn, so of the one that is asked too: each change is printed once", () =>
  withCluster({}, async (cluster) => {
    const client = cluster.client();
    const watcher = watch(cluster, "--prefix", "k", "--from=1");
    const lines: string[] = [];
    const put = async (): Promise<void> => {
      const { revision } = await client.put(`k${lines.length}`, "v");
      lines.push(`put\t${revision}\tk${lines.length}\tv\n`);
    };
    for (const server of cluster.servers) {
      await put();
      await saying(watcher, lines.at(-1)!);
      await server.kill("SIGKILL");
      await put();
      await client.put("other", "v");
      await put();
      await saying(watcher, lines.at(-1)!);
      server.start();
      await cluster.leader();
    }
    watcher.process.kill("SIGINT");
    const { code, stdout, stderr } = await watcher.ended;
    assert.equal([code, stdout, stderr], [0, lines.join(""), ""]);
  }));

test("a server that is stopped does not wait for those who watch; they go on elsewhere", () =>
  withCluster({}, async (cluster) => {
    const client = cluster.client();
    const watchers = Array.from({ length: 6 }, () => watch(cluster, "k", "--with-state"));
    await client.put("k", "1");
    for (const watcher of watchers) await saying(watcher, "\tk\t1\n");
    const rpc = cluster.servers[0]!.connect(60_000);
    const stub = new KvV1Client(rpc);
    const spans = [{ start: Buffer.from("k"), end: Buffer.from("k") }];
    const waiting = stub
      .watch({ cluster: 0, from: 2, spans, flags: 0, waitMs: 60_000, gatherMs: 0 })
      .finally(() => rpc.close());
    // A response on the same connection proves that the server has received the watch.
    await stub.status();
    await cluster.servers[0]!.kill("SIGTERM");
    // A server that waited for the watch would close the connection after 5 s, without a response.
    assert.is((await waiting).result.status, KvStatus.KV_UNAVAILABLE);
    await client.put("k", "2");
    for (const watcher of watchers) {
      await saying(watcher, "\tk\t2\n");
      watcher.process.kill("SIGTERM");
      assert.is((await watcher.ended).code, 0);
    }
  }));

test("a command is run for each change", () =>
  withCluster({ size: 1 }, async (cluster) => {
    const watcher = watch(cluster, "k", "--from=1", "--", "sh", "-c", "echo $SUNDIAL_REVISION; cat; echo");
    const client = cluster.client();
    await client.put("k", "one");
    await client.put("k", "two");
    await saying(watcher, "1\none\n2\ntwo\n");
    watcher.process.kill("SIGINT");
    assert.is((await watcher.ended).code, 0);
  }));

test("kv_client watch exits silently when its output is closed", () =>
  withCluster({ size: 1 }, async (cluster) => {
    const client = cluster.client();
    const command = `"$0" "$1" --server="$2" watch k --from=1 | head -n 1`;
    const pipe = start(["sh", "-c", command, process.execPath, KV_CLIENT, cluster.addresses.join()]);
    await client.put("k", "1");
    await saying(pipe, "put\t1\tk\t1\n");
    // What is written next may still find a reader.
    let hasEnded = false;
    void pipe.ended.then(() => {
      hasEnded = true;
    });
    await eventually("it has ended", async () => {
      await client.put("k", "2");
      return hasEnded ? true : undefined;
    });
    const { code, stdout, stderr } = await pipe.ended;
    assert.equal([code, stdout, stderr], [0, "put\t1\tk\t1\n", ""]);
  }));

testThatNeeds(lackOf(missingCPackages()), "the example in C goes on at the next server", () =>
  withCluster({}, async (cluster) => {
    const directory = scratchDirectory();
    const { xdr, client: stubs } = rpcgen(join(ROOT, "idl/kv.x"), directory);
    const source = join(directory, "watch.c");
    copyFileSync(join(ROOT, "examples/watch/watch.c"), source);
    const program = compileProgram(source, compileGenerated([xdr, stubs], directory), directory);
    const servers = cluster.servers.flatMap(({ port }) => ["127.0.0.1", String(port)]);
    const watcher = start([program, "user/", ...servers]);
    await eventually("it watches", () =>
      watcher.stderr().includes("watching from revision 1") ? true : undefined,
    );
    const client = cluster.client();
    await client.put("user/1", "Ann");
    await client.put("users", "2");
    await saying(watcher, "put 1 user/1 Ann\n");
    await cluster.servers[0]!.kill("SIGKILL");
    await client.delete("user/1");
    await saying(watcher, "delete 3 user/1\n");
    watcher.process.kill("SIGTERM");
    assert.is((await watcher.ended).stdout, "put 1 user/1 Ann\ndelete 3 user/1\n");
  }),
);

test.run();
