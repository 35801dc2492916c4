// test-limit-ms: 240000
/** Transactions in a real cluster: from the command line, from C, and across the end of a leader. */
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvError } from "../../../src/kv/index.ts";
import { ROOT, run } from "../../support/child-programs.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { withCluster } from "../../support/real-cluster.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { compileGenerated, compileProgram, missingCPackages, rpcgen } from "../../support/stock-rpcgen.ts";

const JOBS = 6;
const ADDERS = 8;
const ADDITIONS = 40;

testThatNeeds(lackOf(missingCPackages()), "the example in C moves each job once, however many do it", () =>
  withCluster({}, async (cluster) => {
    const directory = scratchDirectory();
    const { xdr, client: stubs } = rpcgen(join(ROOT, "idl/kv.x"), directory);
    const source = join(directory, "move.c");
    copyFileSync(join(ROOT, "examples/transaction/move.c"), source);
    const program = compileProgram(source, compileGenerated([xdr, stubs], directory), directory);
    const client = cluster.client();
    const txn = client.txn();
    for (let job = 0; job < JOBS; job++) txn.put(`todo/${job}`, `job ${job}`);
    await txn.commit();
    const move = async (at: number): Promise<string> => {
      const port = String(cluster.servers[at % 3]!.port);
      return (await run([program, "todo/", "done/", "127.0.0.1", port])).stdout;
    };
    const told = await Promise.all(Array.from({ length: JOBS + 1 }, (_, at) => move(at)));
    const names = told.map((line) => line.split(" ")[0]).sort();
    assert.equal(names, ["0", "1", "2", "3", "4", "5", "there"]);
    assert.equal(
      [await client.count({ prefix: "todo/" }), await client.count({ prefix: "done/" })],
      [0, JOBS],
    );
    assert.is((await client.get("moved"))?.value.toString(), String(JOBS));
  }),
);

test("numbers are right though the leader is killed; callers that give up do no harm (etcd#14110); a backup has all of it", () =>
  withCluster({}, async (cluster) => {
    const clients = Array.from({ length: ADDERS }, () => cluster.client());
    let done = 0;
    let uncertain = 0;
    const adding = clients.map(async (client, at) => {
      for (let i = 0; i < ADDITIONS; i++) {
        const patience = new AbortController();
        const isImpatient = i % 10 === 9;
        const adds = client
          .txn({ signal: patience.signal })
          .add("sum")
          .put(`last/${at}`, `${i}`)
          .put("last", `${at} ${i}`)
          .commit();
        if (isImpatient) setImmediate(() => patience.abort());
        await adds.then(
          () => (done += 1),
          (error: unknown) => {
            assert.instance(error, KvError);
            uncertain += 1;
          },
        );
        if (at === 0 && i === ADDITIONS / 2) await (await cluster.leader()).kill("SIGKILL");
      }
    });
    await Promise.all(adding);
    const client = cluster.client();
    const sum = Number((await client.get("sum"))?.value.toString());
    assert.ok(sum >= done && sum <= done + uncertain, `${done} were done, ${uncertain} given up: ${sum}`);
    const file = join(scratchDirectory(), "backup");
    const saved = await cluster.kvClient("snapshot", "save", file);
    assert.is(saved.code, 0, saved.stderr);
    const status = await cluster.kvClient("snapshot", "status", file, "--output=json");
    assert.is(JSON.parse(status.stdout).keys, ADDERS + 2);
    const { stdout } = await cluster.kvClient("incr", "sum", "5");
    // What was given up may have been done since.
    assert.ok(Number(stdout) >= sum + 5 && Number(stdout) <= done + uncertain + 5, stdout);
  }));

test.run();
