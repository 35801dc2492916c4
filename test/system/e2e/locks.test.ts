// test-limit-ms: 120000
// test-budget-s: 20
/** Locks as commands and C programs have them, with real servers. */
import { copyFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { CAPPED_TTL_MS, capLockValidity } from "../../support/capped-validity.ts";
import { KV_CLIENT, ROOT, run, start } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { withCluster } from "../../support/real-cluster.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { compileGenerated, compileProgram, missingCPackages, rpcgen } from "../../support/stock-rpcgen.ts";
import { TcpProxy } from "../../support/tcp-proxy.ts";

test("one command at a time; it ends the command when the lock is lost, and says so", () =>
  withCluster({}, async (cluster) => {
    const program = [process.execPath, KV_CLIENT, `--server=${cluster.addresses.join()}`];
    const lock = (...args: string[]): string[] => [...program, "lock", "jobs", ...args];
    const end = join(cluster.directory, "end");
    const untilTold = `echo $SUNDIAL_TICKET; until [ -e ${end} ]; do sleep 0.05; done; exit 7`;
    const first = start(lock("--", "sh", "-c", untilTold));
    await eventually("it has the lock", () => (first.stdout() === "" ? undefined : true));
    const taken = await run(lock("--wait=0", "--", "echo", "never"));
    assert.equal([taken.code, taken.stdout], [1, ""]);
    const second = start(
      lock("--ttl=2s", "--", "sh", "-c", "trap '' TERM; echo $SUNDIAL_TICKET; exec sleep 60"),
    );
    writeFileSync(end, "");
    assert.is((await first.ended).code, 7, "as the command ended");
    await eventually("the next one has it", () => (second.stdout() === "" ? undefined : true));
    assert.ok(Number(second.stdout()) > Number(first.stdout()));
    for (const server of cluster.servers) await server.kill("SIGKILL");
    const lost = await second.ended;
    assert.is(lost.code, 5);
    assert.match(lost.stderr, /^kv_client: the lock jobs is lost: .*; sh was terminated\n$/);
  }));

test("lock and elect delete an entry that would outlast the lost lock, unless they are interrupted", () =>
  withCluster({ size: 1 }, async (cluster) => {
    const { port } = cluster.server(1);
    const proxy = await TcpProxy.listen(port);
    capLockValidity(proxy);
    const program = [process.execPath, KV_CLIENT, `--server=${proxy.host}:${proxy.port}`, "--timeout=2s"];
    const ttl = `--ttl=${CAPPED_TTL_MS}ms`;
    const interrupted = start([...program, "elect", "interrupted", "me", ttl]);
    const holders = [
      start([...program, "lock", "locks/job", ttl, "--", "sh", "-c", "echo held; exec sleep 600"]),
      start([...program, "elect", "locks/leader", "me", ttl]),
      interrupted,
    ];
    try {
      await eventually(
        "all hold their locks",
        () => holders.every((one) => one.stdout() !== "") || undefined,
      );
      proxy.redirect(undefined);
      await eventually(
        "all wait",
        () => holders.every((one) => one.stderr().includes("still blocks")) || undefined,
      );
      interrupted.process.kill("SIGTERM");
      await interrupted.ended;
      proxy.redirect(port);
      for (const holder of holders) assert.is((await holder.ended).code, 5);
      assert.is(await cluster.client().count({ prefix: "locks/", withLocks: true }), 0);
    } finally {
      await proxy.close();
    }
  }));

testThatNeeds(lackOf(missingCPackages()), "a C program takes a lock with three calls", () =>
  withCluster({}, async (cluster) => {
    const directory = scratchDirectory();
    const { xdr, client: stubs } = rpcgen(join(ROOT, "idl/kv.x"), directory);
    const source = join(directory, "lock.c");
    copyFileSync(join(ROOT, "examples/lock/lock.c"), source);
    const program = compileProgram(source, compileGenerated([xdr, stubs], directory), directory);
    const client = cluster.client();
    const mine = await client.lock("jobs");
    const others = cluster.servers.map(({ port }, i) =>
      start([program, "127.0.0.1", String(port), "jobs", "report", `by ${i}`]),
    );
    await eventually("all wait", async () =>
      (await client.count({ prefix: "jobs/", withLocks: true })) === others.length + 1 ? true : undefined,
    );
    await mine.release();
    const tickets: number[] = [];
    for (const { ended } of others) {
      const { code, stdout, stderr } = await ended;
      assert.equal([code, stderr], [0, ""]);
      const [, ticket] = /^ticket (\d+)\nwritten at revision \d+\n$/.exec(stdout) ?? [];
      tickets.push(Number(ticket));
    }
    assert.ok(tickets.every((ticket) => ticket > mine.ticket));
    assert.is(await client.count({ prefix: "jobs/", withLocks: true }), 0);
    const last = others.findIndex((_, i) => tickets[i] === Math.max(...tickets));
    assert.is((await client.get("report"))?.value.toString(), `by ${last}`);
  }),
);

test.run();
