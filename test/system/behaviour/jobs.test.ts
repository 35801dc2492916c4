// test-mostly-waits
// test-budget-s: 30
// test-limit-ms: 300000
/** Commands that `kv_client` runs do not outlive what they run under. */
import { spawnSync } from "node:child_process";
import { hostname } from "node:os";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_CLIENT, type RunningProgram } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { onBothEngines, printed } from "./site.ts";

/** No process of it heeds SIGTERM: the shell, its child, and one that has left both its session and its parent. */
const STUBBORN = [
  ...["--", "sh", "-c"],
  `trap '' TERM; (setsid sh -c 'echo pid $$; exec sleep 600' &); sleep 600 & echo pid $!; echo pid $$; wait`,
];
const WILLING = ["--", "sh", "-c", "echo pid $$; exec sleep 600"];

async function pidsOf(program: RunningProgram, count: number): Promise<number[]> {
  await printed(program, new RegExp(`(pid \\d+\n){${count}}`));
  return [...program.stdout().matchAll(/pid (\d+)/g)].map(([, pid]) => Number(pid));
}

function alive(pids: readonly number[]): string[] {
  const { stdout } = spawnSync("ps", ["-o", "stat=,args=", "-p", pids.join()], { encoding: "utf8" });
  return stdout.split("\n").filter((line) => /^[^Z]/.test(line));
}

function gone(pids: readonly number[]): Promise<unknown> {
  return eventually("the job is gone", () => alive(pids).length === 0 || undefined);
}

onBothEngines({
  async "however kv_client ends or stops, its job is gone before the next one holds the lock"(site) {
    const ways = [["SIGKILL"], ["SIGUSR2"], ["SIGSTOP"], ["SIGTERM", "SIGINT"]] as const;
    const kv = site.client();
    await Promise.all(
      ways.map(async (signals, at) => {
        const name = `stubborn ${at}`;
        const holder = site.command(
          ...(at % 2 ? ["elect", name, "me"] : ["lock", name]),
          "--ttl=5s",
          ...STUBBORN,
        );
        const pids = await pidsOf(holder, 3);
        assert.is(alive(pids).length, 3);
        const ending = setInterval(() => signals.map((signal) => holder.process.kill(signal)), 100);
        await kv.lock(name).finally(() => clearInterval(ending));
        assert.equal(alive(pids), [], signals.join());
      }),
    );
  },

  async "the lock is held until what the command has left running has ended"(site) {
    const holder = site.command("lock", "left", "--", "sh", "-c", "sleep 600 & echo pid $!; exit 7");
    const [pid] = await pidsOf(holder, 1);
    await printed(holder, new RegExp(`waiting for .* ${pid}`));
    const taken = await site.command("lock", "left", "--wait=0", "-E", "75", "--", "true").ended;
    assert.is(taken.code, 75);
    process.kill(pid!);
    assert.is((await holder.ended).code, 7);
    assert.is((await site.command("lock", "left", "--wait=0", "-E", "75", "--", "false").ended).code, 1);
  },

  async "--min-hold keeps a second cron job out after the first has ended, until an interruption"(site) {
    const cron = ["lock", "cron", "--wait=0", "-E", "0", "--quiet", "--min-hold=10m", "--", "sh", "-c"];
    const first = site.command(...cron, "echo pid $$; exit 7");
    await gone(await pidsOf(first, 1));
    const { code, stdout, stderr } = await site.command(...cron, "echo ran twice").ended;
    assert.equal([code, stdout, stderr], [0, "", ""]);
    first.process.kill("SIGTERM");
    assert.is((await first.ended).code, 7);
    assert.is(
      (await site.command("lock", "cron", "--wait=0", "--min-hold=300ms", "--", "true").ended).code,
      0,
    );
    assert.is(await site.client().count({ prefix: "cron/", withLocks: true }), 0);
  },

  async "--leave-background releases the lock while a daemon keeps running"(site) {
    const script = "sleep 600 >/dev/null 2>&1 & echo pid $!";
    const holder = site.command("lock", "daemon", "--leave-background", "--", "sh", "-c", script);
    const pids = await pidsOf(holder, 1);
    assert.is((await holder.ended).code, 0);
    assert.is(await site.client().count({ prefix: "daemon/", withLocks: true }), 0);
    assert.is(alive(pids).length, 1);
    process.kill(pids[0]!);
  },

  async "lock exits with 5 if its lock was deleted after the last renewal"(site) {
    const deletion = [
      "sh",
      "-c",
      '"$@" del "$SUNDIAL_PLACE" --timeout=60s',
      "sh",
      process.execPath,
      KV_CLIENT,
    ];
    assert.is((await site.command("lock", "deleted", "--ttl=10m", "--", ...deletion).ended).code, 5);
  },

  async "a job's range deletion keeps every lock that the job runs under"(site) {
    await site.client().put("nested/data", "");
    const inner = [process.execPath, KV_CLIENT, "elect", "nested/in\tner", "me", "--ttl=10m"];
    const deletion = [process.execPath, KV_CLIENT, "del", "--prefix=nested/", "--timeout=60s"];
    const { code, stdout } = await site.command(
      "lock",
      "nested",
      "--ttl=10m",
      "--",
      ...inner,
      "--",
      ...deletion,
    ).ended;
    assert.equal([code, stdout], [0, "OK 1 key is gone\n"]);
  },

  async "a job's range deletion keeps the other holders of a lock with a limit"(site) {
    const kv = site.client();
    const { place } = await kv.lock("pooled/lock", { ttlMs: 600_000, limit: 2 });
    await kv.put("pooled/data", "");
    const inner = [process.execPath, KV_CLIENT, "lock", "pooled-inner", "--ttl=10m", "--"];
    const deletion = [process.execPath, KV_CLIENT, "del", "--prefix=pooled/", "--timeout=60s"];
    const job = site.command("lock", "pooled/lock", "--limit=2", "--ttl=10m", "--", ...inner, ...deletion);
    const { code, stdout } = await job.ended;
    assert.equal([code, stdout], [0, "OK 1 key is gone\n"]);
    const { pairs } = await kv.range({ prefix: "pooled/", withLocks: true });
    assert.equal(
      pairs.map(({ key }) => key),
      [place],
    );
  },

  async "one Ctrl-C lets a job under two locks clean up"(site) {
    const script = "trap 'trap : TERM; sleep 1; echo cleaned; exit' TERM; echo pid $PPID; sleep 600 & wait";
    const inner = [process.execPath, KV_CLIENT, "lock", "inner", "--", "sh", "-c", script];
    const outer = site.command("lock", "outer", "--", ...inner);
    const [pid] = await pidsOf(outer, 1);
    for (const one of [pid!, outer.pid]) process.kill(one, "SIGINT");
    assert.match((await outer.ended).stdout, "cleaned");
    assert.is(await site.client().count({ prefix: "inner/", withLocks: true }), 0);
  },

  async "elect leads for as long as its command runs"(site) {
    const leader = site.command("elect", "office", "Ann", ...WILLING);
    const pids = await pidsOf(leader, 1);
    const holders = site.client().holders("office");
    assert.is((await holders.next()).value?.value.toString(), "Ann");
    leader.process.kill("SIGTERM");
    assert.equal(await holders.next(), { value: undefined, done: false });
    assert.equal(alive(pids), []);
  },

  async "lock and elect record their host and process, unless they are given a value"(site) {
    const kv = site.client();
    const cases: readonly (readonly [args: readonly string[], value?: string])[] = [
      [["lock", "who/1", ...WILLING]],
      [["lock", "who/2", "--value=nightly", ...WILLING], "nightly"],
      [["lock", `who/${"long".repeat(126)}`, ...WILLING], ""],
      [["elect", "who/3"]],
      [["elect", "who/4", ...WILLING]],
      [["elect", "who/5", "--value=db3", ...WILLING], "db3"],
      [["elect", "who/6", "--", "-1", ...WILLING], "-1"],
    ];
    for (const [args, value] of cases) {
      const command = site.command(...args);
      await printed(command, args.includes("--") ? /pid \d+\n/ : /^\d+\n/);
      const holders = kv.holders(args[1]!);
      const { value: holder } = await holders.next();
      assert.is(holder?.value.toString(), value ?? `${hostname()} pid ${command.process.pid}`);
      await holders.return();
      command.process.kill("SIGTERM");
      await command.ended;
    }
    const { code, stderr } = await site.command("elect", "who/7", "a", "--value=b").ended;
    assert.equal([code, /not both/.test(stderr)], [2, true]);
  },

  async "put --ttl keeps its key while the command runs, also one that has expired meanwhile"(site) {
    const kv = site.client();
    const service = site.command("put", "web/1", "here", "--ttl=2s", ...WILLING);
    const [pid] = await pidsOf(service, 1);
    const changes = kv.watch({ key: "web/1", withState: true });
    const next = async () => (await changes.next()).value?.kind;
    assert.is(await next(), "state");
    service.process.kill("SIGSTOP");
    assert.is(await next(), "delete");
    service.process.kill("SIGCONT");
    assert.is(await next(), "put");
    process.kill(pid!);
    assert.is((await service.ended).code, 143);
    assert.is(await kv.get("web/1"), undefined);
  },

  async "run and put --ttl pass each signal to the command alone, and then end what it has left"(site) {
    const kv = site.client();
    await kv.put("shop/port", "80");
    const names = ["HUP", "USR1", "USR2", "WINCH", "INT", "TERM"];
    const traps = names.map((name) => `trap 'echo got ${name}' ${name};`).join(" ");
    const script = `${traps} trap 'exit 7' QUIT; sleep 600 & echo pid $!; while :; do wait; done`;
    for (const start of ["run --env=shop/", "put web/2 here --ttl=1h"]) {
      const service = site.command(...start.split(" "), "--", "sh", "-c", script);
      const worker = await pidsOf(service, 1);
      for (const name of names) {
        service.process.kill(`SIG${name}` as NodeJS.Signals);
        await printed(service, new RegExp(`got ${name}\n`));
        const isRegistered = start.startsWith("put") && !["INT", "TERM"].includes(name);
        assert.is((await kv.get("web/2")) !== undefined, isRegistered, `${start}: ${name}`);
      }
      assert.is(alive(worker).length, 1);
      service.process.kill("SIGQUIT");
      assert.is((await service.ended).code, 7);
      assert.equal(alive(worker), []);
    }
  },

  async "a command that survives SIGQUIT, as Java does, is still restarted after a change"(site) {
    const kv = site.client();
    await kv.put("dumped/port", "80");
    const script = "trap 'echo threads' QUIT; echo port $PORT; sleep 600 & while :; do wait; done";
    const service = site.command(
      "run",
      "--env=dumped/",
      "--env=spare/",
      "--restart",
      "--",
      "sh",
      "-c",
      script,
    );
    await printed(service, /port 80/);
    service.process.kill("SIGQUIT");
    await printed(service, /threads/);
    await kv.txn().delete("dumped/port").put("spare/port", "81").commit();
    await printed(service, /port 81/);
    service.process.kill("SIGTERM");
    assert.match((await service.ended).stderr, 'no keys under "dumped/"');
  },

  async "run --jitter restarts with the latest variables, and a stop does not wait for the delay"(site) {
    const kv = site.client();
    await kv.put("fleet/port", "80");
    const command = ["--", "sh", "-c", "echo port $PORT; exec sleep 600"];
    const soon = site.command("run", "--env=fleet/", "--restart", "--jitter=50ms", ...command);
    const late = site.command("run", "--env=fleet/", "--restart", "--jitter=1h", ...command);
    await Promise.all([printed(soon, /port 80/), printed(late, /port 80/)]);
    await kv.put("fleet/port", "81");
    await printed(soon, /port 81/);
    await eventually("the change has arrived", () => late.stderr().includes("restarting") || undefined);
    for (const service of [soon, late]) service.process.kill("SIGTERM");
    assert.equal([(await soon.ended).code, (await late.ended).code], [143, 143]);
  },

  async "watch passes SIGTERM on to its command, and leaves no orphan when it is killed"(site) {
    await site.client().put("config", "1");
    const polite = site.command("watch", "config", "--with-state", ...WILLING);
    const first = await pidsOf(polite, 1);
    polite.process.kill("SIGTERM");
    assert.is((await polite.ended).code, 0);
    assert.equal(alive(first), []);
    const killed = site.command("watch", "config", "--with-state", ...STUBBORN);
    const second = await pidsOf(killed, 3);
    killed.process.kill("SIGKILL");
    await gone(second);
  },
});

test.run();
