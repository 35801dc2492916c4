// test-mostly-waits
// test-budget-s: 30
// test-limit-ms: 300000

import { cpSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvConsistency, type KvPutResult, KvStatus } from "../../../src/kv/gen/kv.ts";
import { KvRefusedError } from "../../../src/kv/index.ts";
import { eventually } from "../../support/eventually.ts";
import { failureOfClass } from "../../support/failure.ts";
import { type Gateway, testWithEtcd } from "../../support/real-etcd.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { TcpProxy } from "../../support/tcp-proxy.ts";
import { assertStatus, B, Caller, firstTurn, granted } from "../../system/behaviour/caller.ts";

const NO_SESSION = { session: Buffer.alloc(8), sequence: 0 };

/** Writers put one key, and a watcher follows them, while `faults` happen. Each version must be seen once by both. */
async function whileWriting(
  { kv }: Gateway,
  faults: (goesOn: () => Promise<unknown>) => Promise<void>,
): Promise<void> {
  const { revision } = await kv.put("k", "");
  const [written, heard] = [[1], [] as number[]];
  let isOver = false;
  const writers = [1, 2, 3].map(async () => {
    while (!isOver) written.push((await kv.put("k", "")).keyVersion);
  });
  const watching = (async () => {
    for await (const change of kv.watch({ key: "k", from: revision })) {
      if (change.kind === "delete") return;
      heard.push(change.keyVersion);
    }
  })();
  const goesOn = () => {
    const goal = written.length + 20;
    return eventually("writers and watcher go on", () => heard.length > goal || undefined);
  };
  const ending = faults(goesOn).finally(() => {
    isOver = true;
  });
  await Promise.all([watching, Promise.all([ending, ...writers]).then(() => kv.delete("k"))]);
  const all = written.map((_, at) => at + 1);
  assert.equal(
    written.sort((a, b) => a - b),
    all,
  );
  assert.equal(heard, all);
}

testWithEtcd(
  "members hang, are killed and lose their majority: nothing is applied twice or missed, and each has its message",
  { size: 3 },
  async (etcd) => {
    const gateway = await etcd.gateway();
    const caller = new Caller(gateway.stub);
    const leader = async () =>
      (await eventually(
        "etcd has a leader",
        async () => (await gateway.stub.status()).status.leader || undefined,
      )) - 1;
    let killed = 0;
    granted(await caller.lock("creates the epoch record"));
    await whileWriting(gateway, async (goesOn) => {
      await goesOn();
      const hanging = etcd.members[await leader()]!.process;
      hanging.kill("SIGSTOP");
      await goesOn();
      hanging.kill("SIGCONT");
      await goesOn();
      killed = await leader();
      await etcd.kill(killed);
      await goesOn();
    });
    assert.not.match(gateway.program.stderr(), "restored");
    await gateway.says(new RegExp(`etcd does not answer at .*${etcd.urls[killed]}`));
    await eventually(
      "status names the member",
      async () =>
        /Member \d of etcd .* does not answer/.exec((await gateway.kvClient("status", "--check")).stderr) ??
        undefined,
    );
    const waiting = caller.watch("k", granted(await caller.watch("k", 0)).next, { waitMs: 60_000 });
    await etcd.kill((killed + 1) % 3);
    await gateway.says(/etcd has no leader/);
    for (const result of await Promise.all([
      caller.put("k", "no"),
      caller.put("k", "no", undefined, NO_SESSION),
      caller.get("k"),
      waiting,
    ]))
      assertStatus(result, "KV_UNAVAILABLE", /etcd has no leader/);
    assert.is(await caller.value("k", { consistency: KvConsistency.KV_SERIALIZABLE }), undefined);
    etcd.startMember(killed);
    assert.is((await gateway.kv.put("k", "yes")).keyVersion, 1);
  },
);

testWithEtcd(
  "etcd's answers get lost with their connection, in the middle of writes and of a watch",
  {},
  async (etcd) => {
    const proxy = await TcpProxy.listen(etcd.ports[0]!);
    const gateway = await etcd.gateway([`--etcd=127.0.0.1:${proxy.port}`]);
    try {
      await whileWriting(gateway, async (goesOn) => {
        for (let losses = 0; losses < 8; losses++) {
          proxy.loseNextReply();
          await goesOn();
        }
      });
      const caller = new Caller(gateway.stub);
      let sent = 0;
      await eventually("a write without a session is uncertain", async () => {
        await gateway.kv.get("once");
        proxy.loseNextReply();
        sent += 1;
        return (
          (await caller.put("once", "", undefined, NO_SESSION)).status === KvStatus.KV_UNCERTAIN || undefined
        );
      });
      assert.ok(((await gateway.kv.get("once"))?.keyVersion ?? 0) <= sent);
    } finally {
      await proxy.close();
    }
  },
);

testWithEtcd(
  "a full etcd refuses writes truthfully, reads go on, and the advice helps",
  { flags: ["--quota-backend-bytes=4000000"] },
  async (etcd) => {
    const gateway = await etcd.gateway(["--request-timeout-ms=60000"]);
    const caller = new Caller(gateway.stub);
    const turn = firstTurn();
    const early = await caller.put("early", "1", undefined, turn);
    const results: KvPutResult[] = [];
    while (!results.some((result) => "message" in result))
      results.push(
        ...(await Promise.all(
          Array.from({ length: 20 }, (_, i) => caller.put(`f/${results.length + i}`, "x".repeat(100_000))),
        )),
      );
    for (const result of results)
      if (!("ok" in result)) assertStatus(result, "KV_NO_SPACE", /NOSPACE.*alarm disarm/);
    assert.is(
      granted(await caller.list("f/", "KV_LIST_COUNT")).count,
      results.filter((result) => "ok" in result).length,
    );
    assert.equal(await caller.put("early", "1", undefined, turn), early);
    for (const sequence of [1, 2]) {
      const reading = caller.txn([{ ops: [{ kind: "KV_OP_GET", key: "early" }] }], {
        ...firstTurn(),
        sequence,
      });
      assert.is(granted(await reading).results[0]!.pairs.length, 1);
    }
    await gateway.says(/etcd is full/);
    assert.match((await gateway.kvClient("status", "--check")).stderr, /etcd is full/);
    const { header } = JSON.parse(await etcd.ctl("del", "--prefix", "f/", "-wjson"));
    for (const command of [`compact --physical ${header.revision}`, "defrag", "alarm disarm"])
      await etcd.ctl(...command.split(" "));
    granted(await caller.put("late", "1"));
  },
);

testWithEtcd(
  "a gateway waits for an etcd that is down; sessions and leases outlive both",
  {},
  async (etcd) => {
    const first = await etcd.gateway();
    const [turn, lease] = [firstTurn(), B("\xfflease!!")];
    const result = await new Caller(first.stub).put("k", "1", undefined, turn);
    await first.stub.leaseGrant({ lease, ttlMs: 600_000, endsWithKeys: false });
    const waiting = new Caller(first.stub).watch("k", 1_000, { waitMs: 60_000 });
    await first.stub.status();
    first.program.process.kill("SIGTERM");
    assert.is((await first.program.ended).code, 0);
    await waiting;
    // After a clean stop etcd reads its leases from its store, not from its log.
    etcd.members[0]!.process.kill("SIGTERM");
    await etcd.members[0]!.ended;
    const second = await etcd.gateway(["--request-timeout-ms=1500"]);
    const caller = new Caller(second.stub);
    assertStatus(await caller.put("k", "2", undefined, NO_SESSION), "KV_UNAVAILABLE", /connection refused/);
    assert.match((await second.kvClient("status")).stderr, /does not reach etcd/);
    etcd.startMember(0);
    await second.says(/serving from etcd/);
    assert.equal(await caller.put("k", "1", undefined, turn), result);
    granted(await caller.bind("bound", lease));
    for (const id of (await etcd.ctl("lease", "list")).match(/^53756e64\w+/gm)!)
      await etcd.ctl("lease", "revoke", id);
    assert.is(await etcd.ctl("get", "--prefix", "__sundial/session/"), "");
    granted(await caller.put("k", "3"));
  },
);

testWithEtcd("a restore ends a watch, and does not reuse the place of a lost lock", {}, async (etcd) => {
  const gateway = await etcd.gateway();
  const { kv } = gateway;
  const [data, backup] = [join(etcd["directory"], "m0"), join(etcd["directory"], "backup")];
  const whileDown = async (change: () => void) => {
    await etcd.kill(0);
    change();
    etcd.startMember(0);
  };
  await kv.put("config", "saved");
  await whileDown(() => cpSync(data, backup, { recursive: true }));
  const caller = new Caller(gateway.stub);
  const lock = (name: string) =>
    eventually("the lock is granted", async () => {
      const result = await caller.lock(name);
      return "ok" in result ? result.ok : undefined;
    });
  const lost = await lock("job");
  const lockedMs = Date.now();
  for (let i = 0; i < 10; i++) await kv.put("other", "");
  const changes = kv.watch({ key: "config", withState: true });
  await changes.next();
  const ending = failureOfClass(KvRefusedError, changes.next());
  await whileDown(() => {
    rmSync(data, { recursive: true });
    renameSync(backup, data);
  });
  assert.is((await ending).code, "OTHER_CLUSTER");
  await gateway.says(/etcd was restored or replaced/);
  await eventually("the clock has reached its next step", () => Date.now() > lockedMs + 250 || undefined);
  const next = await lock("job");
  assert.ok(Buffer.compare(next.place, lost.place) > 0);
  assert.not.ok(next.held);
  assertStatus(await caller.lockWait(lost.place, 0), "KV_GONE");
  assert.is((await kv.watch({ key: "config", withState: true }).next()).value?.value.toString(), "saved");
});

testWithEtcd(
  "a gateway with a password detects a restore whose revision has caught up, and ends a retried watch",
  {},
  async (etcd) => {
    for (const command of ["user add root:pw", "user grant-role root root", "auth enable"])
      await etcd.ctl(...command.split(" "));
    const asRoot = (...args: string[]): Promise<string> => etcd.ctl("--user=root:pw", ...args);
    // Leases raise the Raft index, which becomes part of the next gateway's token, but not the revision.
    const first = await etcd.gateway(["--etcd-user=root:pw", "--request-timeout-ms=60000"]);
    await Promise.all(
      Array.from({ length: 300 }, (_, at) =>
        first.stub.leaseGrant({ lease: B(`lease${100 + at}`), ttlMs: 600_000, endsWithKeys: false }),
      ),
    );
    first.program.process.kill("SIGKILL");
    const proxy = await TcpProxy.listen(etcd.ports[0]!);
    try {
      const gateway = await etcd.gateway([`--etcd=127.0.0.1:${proxy.port}`, "--etcd-user=root:pw"]);
      const caller = new Caller(gateway.stub);
      const snapshot = join(scratchDirectory(), "snapshot");
      await asRoot("snapshot", "save", snapshot);
      const { revision } = await gateway.kv.put("k", "lost");
      await eventually(
        "the gateway knows the Raft index",
        async () => (await gateway.stub.status()).status.leader || undefined,
      );
      proxy.redirect(undefined);
      const interrupted = caller.watch("k", revision + 1);

      await etcd.kill(0);
      const dataFlag = `--data-dir=${join(scratchDirectory(), "restored")}`;
      await etcd.ctl(
        "snapshot",
        "restore",
        snapshot,
        dataFlag,
        "--name=m0",
        `--initial-cluster=m0=${etcd.peers[0]}`,
        `--initial-advertise-peer-urls=${etcd.peers[0]}`,
      );
      etcd.startMember(0, [dataFlag]);
      for (const value of ["1", "2"])
        await eventually("etcd accepts a write", () => asRoot("put", "k", value));
      assertStatus(await interrupted, "KV_UNAVAILABLE");
      proxy.redirect(etcd.ports[0]);

      assert.is((await gateway.kv.get("k"))?.value.toString(), "2");
      await gateway.says(/restored or replaced: its Raft index/);
      const retried = await eventually("the retry gets a final response", async () => {
        const result = await caller.watch("k", revision + 1);
        return result.status === KvStatus.KV_UNAVAILABLE ? undefined : result;
      });
      assertStatus(retried, "KV_OTHER_CLUSTER");
    } finally {
      await proxy.close();
    }
  },
);

test.run();
