// test-mostly-waits
// test-budget-s: 30
// test-limit-ms: 300000
/** What programs build on watches, locks and leases. */
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_LOCK } from "../../../src/kv/gen/kv.ts";
import {
  type KvBatch,
  KvLostError,
  KvRefusedError,
  KvUnavailableError,
  type KvWatchOptions,
} from "../../../src/kv/index.ts";
import { ROOT, run } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { failureOfClass } from "../../support/failure.ts";
import { onBothEngines, printed } from "./site.ts";

/** In a call with its record mark. */
const PROCEDURE_AT = 24;

async function codeOf(call: Promise<unknown>): Promise<string> {
  return (await failureOfClass(KvRefusedError, call)).code;
}

function textOf({ kind, changes }: KvBatch): string {
  return [kind, ...changes.map(({ key }) => key)].join(" ");
}

onBothEngines({
  async "range deletions of any size spare the client's locks, however many it holds"(site) {
    const kv = site.client();
    const range = { prefix: "own/" };
    const fill = async (count: number): Promise<void> => {
      for (let first = 0; first < count; first += 100) {
        const txn = kv.txn();
        for (let at = first; at < first + 100; at++) txn.put(`own/${at}`, "");
        await txn.commit();
      }
    };
    await kv.lock("own/9", { ttlMs: 600_000 });
    await fill(1_200);
    assert.is(await kv.deleteRange(range), 1_200);
    await fill(200);
    assert.equal((await kv.txn().deleteRange(range).commit()).results, [200]);
    for (let at = 10; at < 150; at++) await kv.lock(`own/${at}`, { ttlMs: 600_000 });
    await fill(200);
    assert.is(await kv.deleteRange(range), 200);
    assert.is(await site.client().deleteRange({ ...range, withLocks: true }), 141);
  },

  async "recipes: a cache follows registrations and updates, and leaves out locks"(site) {
    const kv = site.client({ discoverMembers: true });
    const space = kv.namespace("recipes/");
    await space.lock("locks/early", { ttlMs: 600_000 });
    const cache = await space.cache({ withoutLocks: true });
    const registration = await space.register("web", "me", { ttlMs: 600_000, onLoss: () => {} });
    await space.delete("web");
    await eventually("the key is back", () => space.get("web"));
    await space.lock("locks/late", { ttlMs: 600_000 });
    const append = (): Promise<void> =>
      space.update(async (tx) => {
        const [count, items] = await Promise.all([tx.get("count"), tx.range({ prefix: "item/" })]);
        tx.put(`item/${items.length}`, "");
        tx.put("count", String(Number(count?.value ?? 0) + 1));
      });
    await Promise.all([append(), append(), append()]);
    await cache.waitFor((await kv.put("uncached", "")).revision);
    assert.is(
      cache
        .entries()
        .map(({ key, value }) => `${key}=${value}`)
        .join(),
      "count=3,item/0=,item/1=,item/2=,web=me",
    );
    await registration.close();
    assert.equal(await space.getMany(["web", "count"]), [undefined, cache.get("count")]);
    cache.close();
    // Discovery must not add the members of etcd, which would not respond.
    assert.ok((await kv.status({ timeoutMs: 60_000 })).every(({ up }) => up));
  },

  async "recipes: an update runs again if its keys are too large to be fetched with the commit"(site) {
    const space = site.client().namespace("large-update/");
    for (const key of "ab") await space.put(key, Buffer.alloc(600_000));
    let runs = 0;
    await space.update(async (tx) => {
      for (const key of "abc") await tx.get(key);
      if (++runs === 1) await space.put("c", "");
      for (const key of "abc") tx.delete(key);
    });
    assert.equal([runs, await space.count()], [2, 0]);
  },

  async "a watch says when it stands and where a revision ends, and resumes after any change"(site) {
    const kv = site.client();
    await kv.txn().put("w/a", "").put("w/b", "").commit();
    const batches: KvBatch[] = [];
    for await (const batch of kv.watchBatches({ prefix: "w/", withState: true })) {
      if (batch.kind !== "progress") batches.push(batch);
      if (batch.kind === "ready") await kv.txn().put("w/c", "").put("w/d", "").put("w/e", "").commit();
      if (batch.changes.length === 3) await kv.put("w/end", "");
      if (batches.length === 4) break;
    }
    assert.equal(batches.map(textOf), ["state w/a w/b", "ready", "changes w/c w/d w/e", "changes w/end"]);
    const all = batches.flatMap(({ changes }) => changes);
    const rest = async (options: KvWatchOptions) => {
      const heard = [];
      for await (const change of site.client().watch({ prefix: "w/", ...options }))
        if (heard.push(change) && change.key.toString() === "w/end") break;
      return heard;
    };
    const plain = all.map(({ position: _, ...change }) => change);
    for (const [at, { position }] of all.slice(0, -1).entries())
      assert.equal(await rest({ after: position, withState: true }), plain.slice(at + 1), position);
    assert.equal(await rest({ after: batches[1]!.position }), plain.slice(2));
    const foreign = batches[1]!.position.replace(/^\w+/, "2a");
    assert.is(await codeOf(rest({ after: foreign })), "OTHER_CLUSTER");
  },

  async "so does the command, which can run once for a revision"(site) {
    const kv = site.client();
    await kv.put("c/a", "1");
    const marking = site.command("watch", "--prefix=c/", "--marks");
    const script = "echo $SUNDIAL_KIND $(cut -f 3)";
    const running = site.command("watch", "--prefix=c/", "--with-state", "--batch", "--", "sh", "-c", script);
    const [, ready] = await printed(marking, /^ready\t\d+\t(\S+)\n/);
    await printed(running, /^state c\/a\n/);
    await kv.txn().put("c/b", "2").put("c/c", "3").commit();
    await printed(marking, /c\/b\t2\nput\t(\d+)\tc\/c\t3\nend\t\1\t\S+\n/);
    await printed(running, /^state c\/a\nchanges c\/b c\/c\n$/);
    const untilFailure = (after: string, key: string) =>
      site.command(
        ...["watch", "--prefix=c/", `--after=${after}`, "--", "sh", "-c"],
        `[ $SUNDIAL_KEY != ${key} ] && echo $SUNDIAL_POSITION`,
      ).ended;
    const within = (await untilFailure(ready!, "c/c")).stdout.trim();
    const { code, stdout, stderr } = await untilFailure(within, "c/c");
    assert.equal([code, stdout], [1, ""]);
    assert.match(stderr, 'the command for "c/c"');
  },

  async "ifAbsent and ttlMs work on a put"(site) {
    const kv = site.client();
    const { revision } = await kv.put("once", "first", { ifAbsent: true, ttlMs: 2_000 });
    await kv.put("kept", "first", { ifAbsent: true });
    for (const more of [{}, { ttlMs: 2_000 }])
      assert.is(await kv.put("kept", "", { ifAbsent: true, ...more }).catch(({ code }) => code), "CONFLICT");
    assert.is((await kv.watch({ key: "once", from: revision + 1 }).next()).value?.kind, "delete");
    assert.is((await kv.get("kept"))?.value.toString(), "first");
  },

  async "a compacted revision is COMPACTED from every method, and no reason for holders to end"(site) {
    const kv = site.client();
    const first = await kv.lock("office", { value: "first" });
    const holders = kv.holders("office");
    await holders.next();
    const { revision } = await kv.put("old", "1");
    await kv.put("old", "2");
    await kv.compact((await kv.put("old", "3")).revision);
    const past = { prefix: "old", revision };
    const calls = [
      ...[kv.get("old", { revision }), kv.range(past), kv.count(past), kv.scan(past).next()],
      ...[kv.list(past).next(), kv.range({ ...past, reverse: true })],
    ];
    assert.equal(new Set(await Promise.all(calls.map(codeOf))), new Set(["COMPACTED"]));
    const watching = () => codeOf(kv.watch({ from: revision }).next());
    assert.is(await eventually("the server that is watched has compacted, too", watching), "COMPACTED");
    await first.release();
    assert.equal(await holders.next(), { value: undefined, done: false });
  },

  async "a queue and a lock can have the same name"(site) {
    const kv = site.client();
    const enqueue = async () => (await kv.txn().putNumbered("jobs/", "mail Ann").commit()).results[0];
    const jobs = [await enqueue()];
    await kv.withLock("jobs", async ({ ticket }) => {
      jobs.push(await enqueue());
      assert.equal(
        (await kv.range({ prefix: "jobs/" })).pairs.map(({ key }) => key),
        jobs,
      );
      assert.is((await kv.holders("jobs").next()).value?.ticket, ticket);
    });
    assert.is((await kv.holders("jobs").next()).value, undefined);
  },

  async "a lock whose place has run out before the answer came is asked for again"(site) {
    const { addresses } = site.engine;
    const mute = createServer((caller) => {
      const server = connect(Number(addresses[0]!.split(":")[1]), "127.0.0.1");
      let isMute = false;
      caller.on("data", (call: Buffer) => {
        isMute ||= call.readUInt32BE(PROCEDURE_AT) === KV_LOCK.proc;
        server.write(call);
      });
      server.on("data", (reply) => isMute || caller.write(reply));
      for (const socket of [caller, server]) socket.on("error", () => {}).unref();
    });
    await once(mute.listen(0, "127.0.0.1").unref(), "listening");
    const servers = [`127.0.0.1:${(mute.address() as AddressInfo).port}`, ...addresses];
    const lock = await site.client({ servers, tryTimeoutMs: 5_000 }).lock("unanswered", { ttlMs: 2_000 });
    assert.ok(lock.isHeld);
  },

  async "close ends all that the client has begun, and the process can end"(site) {
    const kv = site.client();
    const held = [await kv.lock("closed"), await kv.leases.grant(60_000)];
    const waiting = [kv.lock("closed"), kv.watch({ key: "never" }).next()].map((call) =>
      call.catch(({ code }) => code),
    );
    kv.close();
    assert.ok(held.every(({ signal }) => signal.reason instanceof KvLostError));
    assert.equal(await Promise.all(waiting), ["CLOSED", "CLOSED"]);
    const program = `import { KvClient } from "${ROOT}/dist/kv/index.js";
      const kv = new KvClient({ servers: ${JSON.stringify(site.engine.addresses)}, timeoutMs: 60_000 });
      await kv.leases.grant(86_400_000);
      await kv.lock("for a day", { ttlMs: 86_400_000 });
      kv.lock("for a day", { ttlMs: 86_400_000 }).catch(() => {});
      kv.holders("for a day").next().then(() => kv.close());`;
    const { code, stderr } = await run([process.execPath, "--input-type=module", "-e", program]);
    assert.equal([code, stderr], [0, ""]);
  },

  async "what waits for ever outlasts an outage and says so once, unless it has a limit"(site) {
    const told: boolean[] = [];
    const kv = site.client({ timeoutMs: 3_000, onOutage: (error) => told.push(error === undefined) });
    const patient = site.client();
    const first = await patient.lock("standby", { ttlMs: 600_000, value: "first" });
    const lease = await patient.leases.grant(10_000, { keepAlive: false });
    const grantedMs = performance.now();
    const commands = [site.command("lease", "renew", "--keep", lease.id), site.command("observe", "standby")];
    await printed(commands[1]!, /first/);
    await eventually("the command has renewed the lease", async () => {
      const passedMs = performance.now() - grantedMs;
      for await (const { id, leftMs } of patient.leases.list())
        if (id === lease.id && leftMs + passedMs > 11_500) return true;
      return undefined;
    });
    const [batches, holders] = [kv.watchBatches({ key: "later" }), kv.holders("standby")];
    const limited = kv.watchBatches({ key: "later", timeoutMs: 3_000 });
    await Promise.all([batches.next(), holders.next(), limited.next()]);
    const changeOf = async (watch: typeof batches) => {
      for await (const batch of watch) if (batch.kind === "changes") return textOf(batch);
      return "ended";
    };
    const waiting = Promise.all([changeOf(batches), holders.next(), kv.lock("standby", { ttlMs: 2_000 })]);
    waiting.catch(() => {});
    const givingUp = failureOfClass(KvUnavailableError, changeOf(limited));
    await eventually(
      "it waits",
      async () => (await patient.count({ prefix: "standby/", withLocks: true })) > 1 || undefined,
    );
    await site.engine.fail();
    await Promise.all([givingUp, ...commands.map((one) => printed(one, /waiting for the servers\n/))]);
    assert.equal(told, [false]);
    await site.engine.recover();
    await patient.put("later", "");
    await first.release();
    const [change, , lock] = await waiting;
    assert.is(change, "changes later");
    assert.ok(lock.ticket > first.ticket);
    assert.equal(told, [false, true]);
    for (const command of commands) {
      await printed(command, /reachable again\n/);
      assert.is(command.stderr().match(/waiting for the servers/g)?.length, 1);
    }
    assert.is(await patient.leases.renew(lease.id), 10_000);
  },
});

test.run();
