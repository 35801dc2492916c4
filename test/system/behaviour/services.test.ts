// test-mostly-waits
// test-budget-s: 30
// test-limit-ms: 300000
/** Programs without a client, which `kv_client` configures, reloads and announces. */
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_CLIENT, start } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { withCluster } from "../../support/real-cluster.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { onBothEngines, printed } from "./site.ts";

function shell(script: string, ...args: readonly string[]): string[] {
  return ["--", "sh", "-c", script, ...args];
}

onBothEngines({
  async "watch --format json passes whole documents, and outlasts invalid keys and a failing command"(site) {
    const kv = site.client();
    const script = `in=$(cat); echo "$in"; [ "$in" != {} ]`;
    const watch = site.command("watch", "--prefix=web/", "--format=json", ...shell(script));
    await printed(watch, /^\{\}\n\{\}\n/);
    await kv.txn().put("web/port", "80").put("web/db/host", "db1").commit();
    await printed(watch, /^(\{\}\n)+\{"db":\{"host":"db1"\},"port":80\}\n/);
    await kv.put("web/db", "both");
    await printed(watch, /the command is not run for revision \d+: the key "web\/db" has a value/);
    await kv.delete("web/db/host");
    await printed(watch, /^(\{\}\n)+.*"db1".*\n\{"db":"both","port":80\}\n/);
    watch.process.kill("SIGTERM");
    assert.is((await watch.ended).code, 0);
  },

  async "run --restart restarts only for a valid change of the variables, and outlasts an outage"(site) {
    const kv = site.client();
    await kv.txn().put("shop/a", "1").put("shop/b", "1").commit();
    const script = `trap 'echo stop; exit 5' TERM; echo start $A \${B-none}; while :; do sleep 1 & wait; done`;
    const run = site.command("run", "--env=shop/", "--restart", ...shell(script));
    await printed(run, /^start 1 1\n/);
    await kv.put("shop/a", "1");
    for (const [key, value, problem] of [
      ["shop/ld/preload", "x.so", /would set LD_PRELOAD/],
      ["shop/nul", "a\0b", /has a NUL character/],
      ["shop/large", "x".repeat(200_000), /too large for this system/],
    ] as const) {
      await kv.put(key, value);
      await printed(run, problem);
      await kv.delete(key);
    }
    await site.engine.fail();
    await printed(run, /waiting for the servers/);
    await site.engine.recover();
    await kv.txn().put("shop/a", "2").delete("shop/b").commit();
    await printed(run, /start 2 none\n/);
    run.process.kill("SIGTERM");
    const { code, stdout } = await run.ended;
    assert.equal([code, stdout], [5, "start 1 1\nstop\nstart 2 none\nstop\n"]);
  },

  async "a restart kills a command that ignores SIGTERM"(site) {
    const kv = site.client();
    await kv.put("deaf/n", "1");
    const script = `trap '' TERM; echo $N; [ $N = 2 ] || exec sleep 600`;
    const run = site.command("run", "--env=deaf/", "--restart", "--stop-timeout=50ms", ...shell(script));
    await printed(run, /^1\n/);
    await kv.put("deaf/n", "2");
    const { code, stdout, stderr } = await run.ended;
    assert.equal([code, stdout], [0, "1\n2\n"]);
    assert.match(stderr, /has not stopped within 50 ?ms, and is killed/);
  },

  async "a failed run for one key is repeated, holds back no other key, and is not skipped by a position"(
    site,
  ) {
    const kv = site.client();
    const gate = join(scratchDirectory(), "gate");
    for (const key of "abc") await kv.put(`each/${key}`, "1");
    const script = `[ $SUNDIAL_KEY != each/b -o -e "$0" ] && echo $SUNDIAL_KEY=$SUNDIAL_VALUE $SUNDIAL_POSITION`;
    const watch = site.command("watch", "--prefix=each/", "--with-state", ...shell(script, gate));
    await printed(watch, /the command for "each\/b" at revision \d+ ended with exit code 1; it is run again/);
    await kv.put("each/b", "2");
    await kv.put("each/c", "2");
    const [, held] = await printed(watch, /^each\/a=1 (\S+)\neach\/c=1 \1\neach\/c=2 \1\n/);
    writeFileSync(gate, "");
    const [, reached] = await printed(watch, /each\/c=2 \S+\neach\/b=2 (\S+)\n/);
    assert.is.not(reached, held);
  },

  async "a failed batch is merged into the next one"(site) {
    const kv = site.client();
    await kv.txn().put("all/a", "bad").put("all/b", "1").put("all/c", "1").commit();
    const script = `in=$(cut -f 1,3,4); case $in in *bad*) exit 3;; esac; echo $SUNDIAL_KIND: $in`;
    const watch = site.command("watch", "--prefix=all/", "--with-state", "--batch", ...shell(script));
    await printed(watch, /ended with exit code 3/);
    await kv.txn().put("all/a", "2").delete("all/b").commit();
    await printed(watch, /^state: state all\/a 2 state all\/c 1\n/);
    await kv.txn().put("all/a", "bad").delete("all/c").commit();
    await kv.put("all/a", "3");
    await printed(watch, /all\/c 1\nchanges: delete all\/c put all\/a 3\n/);
  },

  async "put --ttl removes its key before the command gets SIGTERM"(site) {
    const script = `trap '"$0" "$1" get draining; exit $((40 + $?))' TERM; echo up; while :; do sleep 1; done`;
    const put = site.command(
      "put",
      "draining",
      "x",
      "--ttl=10m",
      ...shell(script, process.execPath, KV_CLIENT),
    );
    await printed(put, /^up\n/);
    assert.ok(await site.client().get("draining"));
    put.process.kill("SIGTERM");
    assert.is((await put.ended).code, 41);
  },

  async "put --check keeps the key only while the check succeeds"(site) {
    const kv = site.client();
    const healthy = join(scratchDirectory(), "healthy");
    const check = [`--check=echo >> ${healthy}.runs; cat ${healthy}`, "--check-interval=50ms"];
    const script = `until [ "$(cat "$0.runs" | wc -l)" -ge 2 ]; do sleep 0.1; done; echo checked; exec sleep 600`;
    const put = site.command("put", "checked", "x", "--ttl=10m", ...check, ...shell(script, healthy));
    const isGone = async (): Promise<true | undefined> =>
      (await kv.get("checked")) === undefined || undefined;
    await printed(put, /^checked\n/);
    assert.ok(await isGone());
    writeFileSync(healthy, "");
    await eventually("the key is put", () => kv.get("checked"));
    rmSync(healthy);
    await printed(put, /the check ended with exit code 1 and printed "cat: .*"; the key is removed until/);
    await eventually("the key is removed", isGone);
    writeFileSync(healthy, "");
    await eventually("the key is back", () => kv.get("checked"));
    put.process.kill("SIGTERM");
    assert.is((await put.ended).code, 143);
    assert.ok(await isGone());
  },

  async "a check that hangs fails after the TTL, and a key that another client has taken is left alone"(
    site,
  ) {
    const kv = site.client();
    const hang = join(scratchDirectory(), "hang");
    const check = [`--check=[ ! -e ${hang} ] || sleep 600`, "--check-interval=50ms"];
    const put = site.command("put", "hung", "x", "--ttl=2s", ...check, "--", "sleep", "600");
    await eventually("the key is put", () => kv.get("hung"));
    writeFileSync(hang, "");
    await printed(put, /the check took longer than 2 ?s; the key is removed/);
    await kv.put("hung", "theirs");
    rmSync(hang);
    await printed(put, /another client wrote the key/);
    assert.is(String((await kv.get("hung"))?.value), "theirs");
  },
});

test("put --ttl keeps its command through a restore, and replaces the key that the backup holds", () =>
  withCluster({ size: 1 }, async (own) => {
    const server = own.servers[0]!;
    const backup = join(scratchDirectory(), "backup");
    assert.is((await own.kvClient("--timeout=60s", "put", "web/1", "earlier", "--ttl=10m")).code, 0);
    assert.is((await own.kvClient("snapshot", "save", backup)).code, 0);
    const put = start([
      process.execPath,
      KV_CLIENT,
      `--server=${server.address}`,
      "put",
      "web/1",
      "up",
      "--ttl=2s",
      ...shell("echo up; exec sleep 600"),
    ]);
    await printed(put, /^up\n/);
    await server.kill("SIGKILL");
    server.flags = [...server.flags, `--data-dir=${scratchDirectory()}`, `--restore=${backup}`];
    server.start();
    await printed(put, /the cluster was restored/);
    await eventually(
      "the key is put again",
      async () => (await own.kvClient("get", "web/1")).stdout === "up\n" || undefined,
    );
    put.process.kill("SIGTERM");
    assert.is((await put.ended).code, 143);
    assert.is((await own.kvClient("get", "web/1")).code, 1);
  }));

test.run();
