// test-limit-ms: 300000
/** Typed times as periods, and what results state about the history that they cover. The tests run in order. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { KvClient } from "../../../src/kv/client/kv-client.ts";
import { eventually } from "../../support/eventually.ts";
import { HttpCaller, type Json } from "../../support/http-api.ts";
import { startHttpCluster } from "../../support/http-cluster.ts";
import { testThatNeeds } from "../../support/needs.ts";
import type { RealCluster } from "../../support/real-cluster.ts";
import { ETCD_LACK, RealEtcd } from "../../support/real-etcd.ts";
import { type CommandResult, runKvClient, type Servers } from "../../support/run-kv-client.ts";

interface Change {
  readonly revision: number;
  readonly time: string;
}

let cluster: RealCluster;
let kv: KvClient;
let http: HttpCaller;
let port: number;

async function run(line: string, exitCode = 0, servers: Servers = cluster): Promise<CommandResult> {
  const result = await runKvClient({ addresses: servers.addresses }, ["--timeout=60s", ...line.split(" ")]);
  assert.is(result.exitCode, exitCode, `${line}: ${result.stdout}${result.stderr}`);
  return result;
}

async function json(line: string, servers: Servers = cluster): Promise<Json> {
  return JSON.parse((await run(`-o json ${line}`, 0, servers)).stdout);
}

/** Writes a key, and waits until its millisecond and the next have passed. */
async function put(key: string, value: string): Promise<Change> {
  const { revision } = await kv.put(key, value);
  const [stamp] = await kv.stamps([(await kv.get(key))!]);
  await eventually("the time advances", async () => Date.now() > stamp!.time!.getTime() + 2 || undefined);
  return { revision, time: stamp!.time!.toISOString() };
}

/** Puts changes in one UTC minute, which is then also in one day. */
async function inOneMinute(work: () => Promise<Change[]>): Promise<[string, ...Change[]]> {
  for (;;) {
    const changes = await work();
    const minute = changes[0]!.time.slice(0, 16);
    if (changes.at(-1)!.time.startsWith(minute)) return [`${minute}Z`, ...changes];
  }
}

const text = async (key: string): Promise<string | undefined> => (await kv.get(key))?.value.toString();
const revisionsOf = (list: Json[]): number[] => list.map(({ revision }) => revision);

test.before(async () => {
  const started = await startHttpCluster(1);
  cluster = started.cluster;
  port = started.ports[0]!;
  kv = cluster.client();
  http = new HttpCaller(port);
});

test.after(async () => {
  await cluster.stop();
});

test("compact with a time before the history succeeds, and keeps the first change", async () => {
  await put("first", "1");
  assert.is((await json("compact 7d")).oldest, 1);
  const { entries, cutOff } = await json("log first");
  assert.equal([revisionsOf(entries), cutOff], [[1], false]);
});

test("until covers the typed day, minute or second, up to the present", async () => {
  const { revision, time } = await put("until/a", "1");
  for (const period of [`${time.slice(0, 10)}Z`, `${time.slice(0, 16)}Z`, `${time.slice(0, 19)}Z`, time]) {
    const listed = await json(`log --prefix until/ --since ${period} --until ${period}`);
    const served = (await http.ask(`GET log?prefix=until/&since=${period}&until=${period}`)).json;
    assert.equal(
      [revisionsOf(listed.entries), revisionsOf(served.entries)],
      [[revision], [revision]],
      period,
    );
  }
  assert.is((await json("log --prefix until/ --until 2999-01-01")).revision, revision);
  assert.equal((await json(`log --since ${revision + 1}`)).entries, []);
  await run(`log --since ${revision + 2}`, 4);
  await put("until/a", "2");
  const served = (await http.ask(`GET log?since=${revision}&until=${revision}`)).json;
  assert.equal(revisionsOf(served.entries), [revision]);
});

test("an undo of a period with several revisions writes nothing, and prints a working command for each", async () => {
  const [minute, older, newer] = await inOneMinute(async () => [
    await put("two/it's", "1"),
    await put("two/b", "1"),
  ]);
  const refused = await http.ask(`POST undo?prefix=two/&revision=${minute}`);
  assert.equal(
    [refused.status, revisionsOf(refused.json.candidates).slice(0, 2)],
    [409, [newer!.revision, older!.revision]],
  );
  assert.equal((await http.ask(`GET ${refused.json.candidates[0].url.slice("/v1/".length)}`)).status, 200);
  const { stderr } = await run(`rollback --prefix two/ --undo=${minute} --exclude-optional it'd`, 1);
  assert.match(stderr, `--prefix two/ --undo=${older!.revision} --exclude-optional 'it'\\''d'\n`);
  assert.match(
    stderr,
    new RegExp(`revision ${newer!.revision}, at \\S+ by \\(unknown\\): kv_client --server=`),
  );
  await run("rollback --prefix two/ --undo 1s", 2);
  assert.is((await json("log --limit 1")).revision, newer!.revision);
});

test("an undo of a period without a revision lists the nearest ones on both sides", async () => {
  const changes: Change[] = [];
  for (let value = 0; value < 6; value++) changes.push(await put("near/a", `${value}`));
  const between = new Date(Date.parse(changes[2]!.time) + 1).toISOString();
  const { status, json: problem } = await http.ask(`POST undo?prefix=near/&revision=${between}`);
  assert.is(status, 404);
  const candidates = revisionsOf(problem.candidates);
  assert.equal(candidates.slice(-3), revisionsOf(changes.slice(1, 4)).reverse());
  assert.not(candidates.includes(changes[5]!.revision));
  assert.match(
    (await run(`rollback near/a --undo ${between}`, 1)).stderr,
    `--undo ${changes[3]!.revision}\n`,
  );
  assert.is(await text("near/a"), "5");
  await run(`rollback near/a --undo ${changes[5]!.time}`);
  assert.is(await text("near/a"), "4");
});

test("candidates show a key, and a cut list names the log that has them all", async () => {
  const [minute, ...changes] = await inOneMinute(async () => {
    const written: Change[] = [];
    for (let at = 0; at < 11; at++) written.unshift(await put(`many/${at}`, "1"));
    return written;
  });
  const { stderr } = await run(`rollback --prefix many/ --undo ${minute} -ojson --dry-run`, 1);
  assert.match(stderr, /put \S+many\/10\S+ in revision.*only the 10 newest/s);
  const [, logLine] = /list them all with: kv_client (--server=[^"]+)"/.exec(stderr)!;
  const listed = JSON.parse((await run(logLine!)).stdout);
  const { json: problem } = await http.ask(`POST undo?prefix=many/&revision=${minute}`);
  assert.equal(
    [problem.candidates.length, problem.candidates[0].key, problem.moreCandidates],
    [10, "many/10", true],
  );
  const served = (await http.ask(`GET ${problem.logUrl.slice("/v1/".length)}`)).json;
  for (const { entries } of [listed, served])
    assert.equal(revisionsOf(entries).slice(0, 11), revisionsOf(changes));
});

test("a time that several versions of a key share causes a warning", async () => {
  const [newer, older] = await eventually("two puts share a millisecond", async () => {
    // Unlike puts, transactions on one key do not wait for each other.
    await Promise.all(["good", "bad"].map((value) => kv.txn().put("shared", value).commit()));
    const { entries } = await json("log shared --limit 2");
    return entries[0].time === entries[1].time ? entries : undefined;
  });
  const { stderr } = await run(`get shared --at ${newer.time}`);
  assert.match(stderr, new RegExp(`warning: .*revision ${older.revision} to revision ${newer.revision}`));
  const { time } = await put("alone", "1");
  assert.not.match((await run(`get alone --at ${time}`)).stderr, "warning");
});

test("the first page of the log reaches behind lock traffic", async () => {
  const { revision } = await put("locked/port", "1");
  const cycle = async (name: string): Promise<void> => {
    for (let count = 0; count < 11; count++) await (await kv.lock(name)).release();
  };
  await Promise.all(Array.from({ length: 100 }, (_, at) => cycle(`locked/job${at}`)));
  assert.equal(revisionsOf((await http.ask("GET log?prefix=locked/")).json.entries), [revision]);
});

test("a retried undo returns its first result, although that undo has fallen into its period", async () => {
  const { time } = await put("retry/a", "1");
  const request = `POST undo?prefix=retry/&revision=${time.slice(0, 10)}Z`;
  const sent = { headers: { "idempotency-key": "undo of a day" } };
  const first = await http.ask(request, sent);
  assert.equal(first.json.deleted, [{ key: "retry/a" }]);
  assert.equal((await http.ask(request, sent)).json, first.json);
  assert.is(await http.outcome(request, { headers: { "idempotency-key": "another" } }), "409 CONFLICT");
});

test("the log's revision is that of its newest entry behind other traffic, and null without entries", async () => {
  const { revision } = await put("quiet/a", "1");
  await Promise.all(Array.from({ length: 2_100 }, (_, at) => kv.put(`busy/${at % 10}`, "")));
  assert.is((await json("log --prefix quiet/ --limit 1")).revision, revision);
  assert.equal(await json("log --prefix none/"), { revision: null, entries: [], more: false, cutOff: false });
});

test("diff leaves out lock keys, and a patch on a terminal marks a TTL", async () => {
  const { revision } = await put("marks/a", "1");
  const lock = await kv.lock("marks/job", { ttlMs: 600_000 });
  assert.match((await run(`diff --prefix marks/ ${revision} --with-locks`)).stdout, "marks/job");
  assert.is((await run(`diff --prefix marks/ ${revision}`)).stdout, "");
  await lock.release();
  await run("put marks/a 1 --ttl 10m");
  const patch = ["log", "marks/a", "--patch", "--limit=1"];
  const { stdout } = await runKvClient({ addresses: cluster.addresses }, patch, { isTerminal: true });
  assert.match(stdout, new RegExp(`\\(revision ${revision}\\).*\\(revision \\d+, with a TTL\\)`, "s"));
  assert.not.match((await run(patch.join(" "))).stdout, "TTL");
});

/** Compacts the revision of a key's good value, and uses that value through each name for it. */
async function useCompactedVersion(client: KvClient, servers: Servers, nameOf: () => Promise<string[]>) {
  const gone = (await client.put("old/a", "gone")).revision;
  const names = await nameOf();
  await client.put("old/b", "1");
  await client.compact((await client.put("old/b", "2")).revision);
  for (const value of ["bad", "worse", "worst"]) await client.put("old/a", value);
  assert.ok((await json("history old/a", servers)).cutOff);
  assert.ok((await json("log --prefix old/", servers)).cutOff);
  for (const name of names) {
    assert.is((await run(`get old/a --at ${name}`, 0, servers)).stdout, "good\n");
    assert.match((await run(`diff old/a ${name}`, 0, servers)).stdout, "-good\n+worst\n");
    await run(`rollback old/a --to ${name}`, 0, servers);
    assert.is(String((await client.get("old/a"))!.value), "good");
    await client.put("old/a", "worst");
  }
  assert.match((await run(`get old/a --at ${gone}`, 4, servers)).stderr, `has revision ${names[0]}`);
  await run(`rollback --prefix old/ --to ${names[0]}`, 4, servers);
}

test("a version that history lists can be read, compared and restored after a compaction", async () => {
  let good!: Change;
  await useCompactedVersion(kv, cluster, async () => {
    good = await put("old/a", "good");
    return [`${good.revision}`, good.time];
  });
  for (const name of [good.revision, good.time]) {
    assert.is(String((await http.ask(`GET keys/old/a?revision=${name}`)).bytes), "good");
    assert.is((await http.ask(`GET keys/old/a?metadata&revision=${name}`)).json.modRevision, good.revision);
  }
  assert.is(await http.outcome(`GET keys/old/a?revision=${good.revision - 1}`), "410 COMPACTED");
});

test("a key's only version can be listed, compared and used as a condition after a compaction", async () => {
  const { revision, time } = await put("only", "80");
  await kv.compact((await put("later", "1")).revision);
  assert.match((await run("diff only")).stdout, "+80\n");
  for (const name of [revision, time]) {
    assert.is((await json(`history only --at ${name}`)).revision, revision);
    assert.is((await http.ask(`GET history/only?revision=${name}`)).json.changes[0].modRevision, revision);
    assert.equal(await json(`log --until ${name}`), {
      revision: null,
      entries: [],
      more: false,
      cutOff: true,
    });
  }
  await run(`put only 81 --if-revision ${time}`);
  await run(`del only --if-revision ${time}`, 1);
});

testThatNeeds(
  ETCD_LACK,
  "a gateway restores a listed version too, and does not know its history's reach",
  async () => {
    const etcd = await RealEtcd.start();
    try {
      const gateway = await etcd.gateway();
      const servers = { addresses: [gateway.address] };
      await useCompactedVersion(gateway.kv, servers, async () => [
        `${(await gateway.kv.put("old/a", "good")).revision}`,
      ]);
      assert.is((await json("status", servers))[0].historyMs, null);
      assert.match((await run("rollback old/a --undo 2026-01-01", 4, servers)).stderr, "etcd");
    } finally {
      await etcd.stop();
    }
  },
);

test("an undo of a partly compacted period writes nothing, although one revision remains", async () => {
  const [minute] = await inOneMinute(async () => {
    const compacted = await put("part/a", "1");
    await kv.compact(compacted.revision);
    return [compacted, await put("part/b", "1")];
  });
  assert.match((await run(`rollback --prefix part/ --undo ${minute}`, 4)).stderr, "compacted");
  assert.is(await text("part/b"), "1");
});

test("the history's reach is measured to the present, in settings, status and the metrics", async () => {
  const { revision, time } = await put("reach", "1");
  await kv.compact(revision);
  const idleMs = await eventually("the store is idle", async () => {
    const passedMs = Date.now() - Date.parse(time);
    return passedMs > 200 ? passedMs : undefined;
  });
  const metrics = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
  const reaches = [
    (await kv.settings()).historyMs.used,
    (await json("status"))[0].historyMs,
    Math.round(Number(/^sundial_history_seconds (\S+)/m.exec(metrics)![1]) * 1_000),
  ];
  for (const reachMs of reaches)
    assert.ok(reachMs >= idleMs && reachMs <= Date.now() - Date.parse(time), `${reaches}`);
  assert.match((await run("status")).stderr, "The history reaches back");
});

test("status warns without failing while the size limit cuts the history below history-age", async () => {
  const warning = async (): Promise<string | undefined> =>
    /history-size cuts the history/.exec((await run("status --check")).stderr)?.[0];
  await kv.changeSettings({ historyMs: 30 * 86_400_000 });
  assert.is(await warning(), undefined);
  await kv.changeSettings({ historyBytes: 1 << 20 });
  for (let count = 0; count < 100; count++) await kv.put("large", Buffer.alloc(16_384));
  await eventually("status warns", warning);
  assert.match(await (await fetch(`http://127.0.0.1:${port}/metrics`)).text(), 'alarm="history_short"} 1');
  await kv.changeSettings({ historyBytes: 1 << 30 });
  assert.is(await warning(), undefined);
});

test.run();
