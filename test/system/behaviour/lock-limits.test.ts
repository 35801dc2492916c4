// test-budget-s: 25
// test-limit-ms: 300000
/** Locks with several holders, on both engines: the procedures, HTTP and the command. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_LOCK_LIMIT_MAX, KvV1Client } from "../../../src/kv/gen/kv.ts";
import { KV_CLIENT, type Outcome, run, start } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { freePorts } from "../../support/free-ports.ts";
import { HttpCaller, type Json } from "../../support/http-api.ts";
import { PATIENT, startHttpCluster } from "../../support/http-cluster.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { ETCD_LACK, RealEtcd } from "../../support/real-etcd.ts";
import { assertStatus, B, Caller, firstTurn, granted, T } from "./caller.ts";
import { holdersOf, join, joinMany, waitingCalls, whoHolds } from "./limited-locks.ts";
import { putAllForms } from "./lock-queues.ts";
import { isSelected } from "./selected-engine.ts";

/** `a` and `b` call two servers of one store. */
interface Servers {
  readonly a: Caller;
  readonly b: Caller;
  readonly http: HttpCaller;
  readonly address: string;
  stop(): Promise<unknown>;
}

const WAIT_MS = 60_000;

function kvClient({ address }: Servers, ...args: string[]): Promise<Outcome> {
  return run([process.execPath, KV_CLIENT, `--server=${address}`, ...args]);
}

const BEHAVIOURS: Record<string, (servers: Servers) => Promise<void>> = {
  async "the first places hold the lock, and any holder's release admits the next waiter"({ a, b }) {
    const queue = await joinMany(a, "pool", 3, 6);
    assert.equal(
      queue.map(({ held }) => held),
      [true, true, true, false, false, false],
    );
    assertStatus(await join(b, "pool", 3, { onlyIfFree: true }), "KV_CONFLICT");
    const turns = queue.slice(3).map(({ place }) => b.lockWait(place, WAIT_MS));
    await waitingCalls(b, 3);
    // The first holder stays throughout.
    for (const [at, leaving] of [2, 1, 4].entries()) {
      await a.delete(T(queue[leaving]!.place));
      const { held, ticket } = granted(await turns[at]!);
      assert.equal([held, ticket], [true, queue[3 + at]!.ticket]);
      await waitingCalls(b, 2 - at);
    }
    assert.equal(await holdersOf(b, "pool"), [3, [0, 3, 5].map((at) => queue[at]!.ticket)]);
    await a.delete(T(queue[3]!.place));
    assert.ok(granted(await join(b, "pool", 3, { onlyIfFree: true })).held);
  },

  async "a waiter that leaves admits nobody, and holders that leave together admit as many"({ a, b }) {
    const queue = await joinMany(a, "batch", 2, 6);
    const [left, ...turns] = [3, 2, 4].map((at) => b.lockWait(queue[at]!.place, WAIT_MS));
    await waitingCalls(b, 3);
    await a.delete(T(queue[3]!.place));
    assertStatus(await left!, "KV_GONE");
    assert.equal(await whoHolds(a, [queue[2]!, queue[4]!]), [false, false]);
    await a.txn([{ ops: queue.slice(0, 2).map(({ place }) => ({ kind: "KV_OP_DELETE", key: T(place) })) }]);
    for (const turn of turns) assert.ok(granted(await turn).held);
    assert.not.ok(granted(await b.lockWait(queue[5]!.place, 10)).held);
    assert.not.ok(granted(await b.lockWait(queue[5]!.place, 10)).held);
  },

  async "holders and waiters that expire make room"({ a, b }) {
    await join(a, "expiry", 2);
    for (let count = 0; count < 2; count++) await join(a, "expiry", 2, { ttlMs: 2_000 });
    assert.ok(granted(await b.lockWait(granted(await join(b, "expiry", 2)).place, WAIT_MS)).held);
  },

  async "a higher limit applies when the last entry with the lower limit has left"({ a, b }) {
    const old = await joinMany(a, "raised", 2, 1);
    const raised = await joinMany(b, "raised", 3, 4);
    assert.equal(
      raised.map(({ held }) => held),
      [true, false, false, false],
    );
    assert.equal(await holdersOf(a, "raised"), [2, [old[0]!.ticket, raised[0]!.ticket]]);
    const turns = raised.slice(1, 3).map(({ place }) => b.lockWait(place, WAIT_MS));
    await waitingCalls(b, 2);
    await a.delete(T(old[0]!.place));
    for (const turn of turns) assert.ok(granted(await turn).held);
    assert.equal(await whoHolds(a, raised), [true, true, true, false]);
  },

  async "a lower limit applies from its first entry on, and a waiter with it is not overtaken"({
    a,
    b,
    http,
  }) {
    const queue = [];
    for (const limit of [4, 1, 2, 4]) queue.push(granted(await join(a, "lowered", limit)));
    assert.equal(await whoHolds(b, queue), [true, false, false, false]);
    const turn = b.lockWait(queue[2]!.place, WAIT_MS);
    await waitingCalls(b, 1);
    await a.delete(T(queue[1]!.place));
    assert.ok(granted(await turn).held);
    assertStatus(await join(b, "lowered", 4, { onlyIfFree: true }), "KV_CONFLICT");
    const request = {
      body: { limit: 9, ttlMs: 600_000, waitMs: 50 },
      headers: { "idempotency-key": "lowered" },
    };
    assert.is(await http.outcome("POST locks/lowered", request), "409 CONFLICT");
    const shown = (await http.ask("GET locks/lowered")).json;
    assert.equal([shown.limit, shown.queue.map(({ held }: Json) => held)], [2, [true, true, false]]);
  },

  async "the command warns when it waits behind another limit"({ a, address }) {
    for (const [limits, warning] of [
      [[2, 2], "limit of 3, but it is in use with a limit of 2;"],
      [[3, 1], "limit of 3, behind a waiter with another limit;"],
    ] as const) {
      const queue = [];
      for (const limit of limits) queue.push(granted(await join(a, "typo", limit)));
      const job = start([
        process.execPath,
        KV_CLIENT,
        `--server=${address}`,
        "lock",
        "typo",
        "--limit=3",
        "--ttl=10m",
        "--",
        "true",
      ]);
      await eventually("the command warns", () => job.stderr().includes(warning) || undefined);
      for (const { place } of queue) await a.delete(T(place));
      assert.is((await job.ended).code, 0);
    }
  },

  async "an HTTP caller with keepPlace keeps its position through several requests"({ a, http }) {
    const body = { keepPlace: true, ttlMs: 600_000 };
    const holder = await http.ask("POST locks/long%20queue", { body });
    const waiter = await http.ask("POST locks/long%20queue", { body });
    assert.equal([holder.status, waiter.status, waiter.json.held], [201, 202, false]);
    const later = granted(await join(a, "long queue", 1));
    const resume = `POST ${waiter.json.waitUrl.slice("/v1/".length)}`;
    const turn = eventually(
      "it holds the lock",
      async () => (await http.outcome(resume)) === "201" || undefined,
    );
    await a.delete(holder.json.place);
    await turn;
    const { held, ticket, waitUrl } = (await http.ask(resume)).json;
    assert.equal(
      [held, ticket, waitUrl, await whoHolds(a, [later])],
      [true, waiter.json.ticket, undefined, [false]],
    );
    assert.is(await http.outcome("POST locks/long", { body: { ...body, waitMs: 1 } }), "400 INVALID");
    for (const entry of ["", "1", "a/0000000000000001"])
      assert.is(await http.outcome(`POST locks/long?entry=${entry}`), "400 INVALID");
  },

  async "an HTTP caller with keepPlace leaves the queue when it stops asking"({ a, http }) {
    await join(a, "gone", 1);
    // On a busy machine, the entry can expire before its first wait.
    const resume = await eventually("a wait ends with the caller in the queue", async () => {
      const { waitUrl } = (await http.ask("POST locks/gone", { body: { keepPlace: true, ttlMs: 2_000 } }))
        .json;
      const line = `POST ${waitUrl.slice("/v1/".length)}`;
      const { status, json } = await http.ask(line);
      return status === 202 && json.waitUrl === waitUrl ? line : undefined;
    });
    await eventually(
      "the entry expires",
      async () => (await http.ask("GET locks/gone")).json.queue.length === 1 || undefined,
    );
    assert.is(await http.outcome(resume), "410 GONE");
  },

  async "without a wait, another limit is refused with both numbers, until the queue is empty"({ a, b }) {
    const { place } = granted(await join(a, "agreed", 4));
    // A new value does not change the limit.
    await a.put(T(place), "another value");
    assertStatus(
      await join(b, "agreed", 2, { onlyIfFree: true }),
      "KV_INVALID",
      /limit of 4, .* limit of 2;/,
    );
    assertStatus(await b.lock("agreed", { onlyIfFree: true }), "KV_INVALID", /limit of 4, .* limit of 1;/);
    await a.txn([{ ops: [{ kind: "KV_OP_DELETE", key: T(place) }] }]);
    assert.equal(await holdersOf(b, "agreed"), [0, []]);
    const plain = granted(await b.lock("agreed"));
    assertStatus(
      await join(a, "agreed", 4, { onlyIfFree: true }),
      "KV_INVALID",
      /limit of 1, .* limit of 4;/,
    );
    const second = granted(await join(a, "agreed", 1));
    assert.equal([plain.held, second.held, T(second.behind)], [true, false, T(plain.place)]);
    assert.equal(await holdersOf(b, "agreed"), [1, [plain.ticket]]);
  },

  async "the limit has a maximum, and a resent request gets its first place"({ a, b }) {
    for (const limit of [0, KV_LOCK_LIMIT_MAX + 1, 2 ** 32 - 1])
      assertStatus(await join(a, "most", limit), "KV_INVALID", /from 1 to 256/);
    const turn = firstTurn();
    const { place, ticket } = granted(await join(a, "most", KV_LOCK_LIMIT_MAX, turn));
    const again = granted(await join(b, "most", KV_LOCK_LIMIT_MAX, turn));
    assert.equal([T(again.place), again.ticket, again.held], [T(place), ticket, true]);
    assert.equal(await holdersOf(b, "most"), [KV_LOCK_LIMIT_MAX, [ticket]]);
    assertStatus(await join(b, "most", 2, turn), "KV_INVALID", /another call/);
  },

  async "HTTP takes a limit, and shows all holders"({ a, http }) {
    const body = { limit: 2, ttlMs: 600_000 };
    const take = (more: object = {}, headers = {}) =>
      http.ask("POST locks/web", { body: { ...body, ...more }, headers });
    const first = (await take()).json;
    const second = (await take()).json;
    assert.equal([first.held, second.held, (await take()).status], [true, true, 409]);
    assert.is((await take({ waitMs: 50 }, { "idempotency-key": "a request that times out" })).status, 409);
    const refused = await take({ limit: 3 });
    assert.equal([refused.status, /limit of 2, .* limit of 3;/.test(refused.bytes.toString())], [400, true]);
    for (const limit of [0, -1, 257, 1.5, "2"]) assert.is((await take({ limit })).status, 400);
    const waiter = granted(await join(a, "web", 2));
    const { limit, queue } = (await http.ask("GET locks/web")).json;
    assert.equal([limit, queue.map(({ held }: Json) => held)], [2, [true, true, false]]);
    await a.delete(T(waiter.place));
    const third = take({ waitMs: WAIT_MS });
    assert.ok((await http.ask(`POST ${second.url.slice("/v1/".length)}`)).json.held);
    await http.ask(`DELETE ${second.url.slice("/v1/".length)}`);
    assert.ok((await third).json.held);
  },

  async "HTTP shows, waits for and leaves a queue among data keys"({ a, http }) {
    for (const limit of [1, 2]) {
      const name = `among${limit}`;
      await putAllForms(a, name);
      const holders = await joinMany(a, name, limit, limit);
      await a.fill(`${T(holders[0]!.place)}-note`);
      await join(a, `${name}/007`, 1);
      const body = { limit, ttlMs: 600_000, waitMs: 50 };
      const headers = { "idempotency-key": name };
      assert.is(await http.outcome(`POST locks/${name}`, { body, headers }), "409 CONFLICT");
      const { queue, more } = (await http.ask(`GET locks/${name}`)).json;
      assert.equal(
        [queue.map(({ ticket }: Json) => ticket), more],
        [holders.map(({ ticket }) => ticket), false],
      );
      const turn = http.ask(`POST locks/${name}`, { body: { ...body, waitMs: WAIT_MS } });
      await a.delete(T(holders[0]!.place));
      assert.ok((await turn).json.held);
    }
  },

  async "HTTP lists each lock once, also behind a long queue and in its range"({ a, http }) {
    await putAllForms(a, "listed/busy");
    const names = ["busy", "busy/007", ...Array.from({ length: 101 }, (_, at) => `idle${1_000 + at}`)];
    await Promise.all([...names, ...Array(110).fill("busy")].map((name) => join(a, `listed/${name}`, 1)));
    const first = (await http.ask("GET locks?prefix=listed/")).json;
    const second = (await http.ask(`GET locks?prefix=listed/&cursor=${first.cursor}`)).json;
    assert.equal([first.locks.length, second.cursor], [100, undefined]);
    assert.equal(
      [...first.locks, ...second.locks].map(({ name }: Json) => name),
      names.map((name) => `listed/${name}`),
    );
    assert.equal([first.locks[0].queue.length, first.locks[0].more], [100, true]);
  },

  async "the command shares a lock, and bulk commands treat its places like any other"(servers) {
    const [other] = await joinMany(servers.a, "cli/lock", 2, 1);
    await servers.a.put("cli/data", "v");
    const job = `"$0" "$1" export --prefix cli/; "$0" "$1" del --prefix cli/; exit 7`;
    const shared = await kvClient(
      servers,
      "lock",
      "cli/lock",
      "--limit=2",
      "--",
      "sh",
      "-c",
      job,
      process.execPath,
      KV_CLIENT,
    );
    assert.equal([shared.code, shared.stdout.match(/"isLock":true/g)?.length], [7, 2], shared.stderr);
    // The job's deletion has spared the holder ahead of it.
    assert.equal(
      [await servers.a.value("cli/data"), await whoHolds(servers.b, [other!])],
      [undefined, [true]],
    );
    const plain = await kvClient(servers, "lock", "cli/lock", "-E", "0", "--quiet", "--wait=0", "--", "true");
    assert.is(plain.code, 4);
    assert.match(plain.stderr, /limit of 2, .* limit of 1;/);
    await join(servers.a, "cli/lock", 2, { value: B("second") });
    assert.is((await kvClient(servers, "lock", "cli/lock", "--limit=2", "--wait=0", "--", "true")).code, 1);
  },
};

function behaves(engine: string, lack: string | undefined, begin: () => Promise<Servers>): void {
  if (!isSelected(engine)) return;
  let running: Promise<Servers> | undefined;
  for (const [name, behaviour] of Object.entries(BEHAVIOURS))
    testThatNeeds(lack, `${engine}: ${name}`, async () => {
      running ??= begin();
      await behaviour(await running);
    });
  test.after(async () => void (await (await running)?.stop()));
}

behaves("sundial", undefined, async () => {
  const { cluster, ports } = await startHttpCluster(2);
  const leader = await cluster.leader();
  const a = new Caller(new KvV1Client(leader.connect(90_000)));
  const b = new Caller(new KvV1Client((await cluster.follower()).connect(90_000)));
  return { a, b, http: new HttpCaller(ports[0]!), address: leader.address, stop: () => cluster.stop() };
});

behaves("etcd", ETCD_LACK, async () => {
  const etcd = await RealEtcd.start();
  const [port] = await freePorts(1);
  const first = await etcd.gateway([PATIENT[0]!, `--http=${port}`, "--http-data"]);
  const b = new Caller((await etcd.gateway([PATIENT[0]!])).stub);
  const http = await new HttpCaller(port!).ready();
  return { a: new Caller(first.stub), b, http, address: first.address, stop: () => etcd.stop() };
});

test.run();
