// test-mostly-waits
/** The etcd leases that a gateway creates, renews and revokes. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EtcdClient } from "../../../src/kv/etcd/client.ts";
import { ENDS_WITH_KEYS, sessionKey } from "../../../src/kv/etcd/keys.ts";
import { etcdLeaseAnswers, keepAlive, leaseIdOf, stateOf } from "../../../src/kv/etcd/leases.ts";
import { LEASE_REVOKE } from "../../../src/kv/etcd/protocol.ts";
import { transactionAnswers } from "../../../src/kv/etcd/transactions.ts";
import { realClock } from "../../../src/kv/front/real-ports.ts";
import type { TxnRequest } from "../../../src/kv/gen/etcd.ts";
import type { KvTxnResult } from "../../../src/kv/gen/kv.ts";
import type { CallContext } from "../../../src/oncrpc/procedure.ts";
import { eventually } from "../../support/eventually.ts";
import { testWithEtcd } from "../../support/real-etcd.ts";
import { type OpText, txnArgs } from "../../support/transactions.ts";
import { assertStatus, B, Caller, firstTurn, granted } from "../../system/behaviour/caller.ts";
import { inProcess, startProxy } from "./support.ts";

const PATIENT = "--request-timeout-ms=60000";
const ttlMs = 600_000;

testWithEtcd(
  "a lease that was made for a key ends when any kind of write removes its last key",
  {},
  async (etcd) => {
    const { kv } = await etcd.gateway([PATIENT]);
    const { kv: other } = await etcd.gateway([PATIENT]);
    const plain = await kv.leases.grant(ttlMs, { keepAlive: false });
    const shared = await kv.leases.grant(ttlMs, { keepAlive: false, endsWithKeys: true });
    await kv.txn().put("plain", "", { lease: plain }).put("shared", "", { lease: shared }).commit();
    await kv.put("kept", "", { lease: shared });
    for (const key of ["again", "put", "deleted", "txn", "range/1", "range/2"])
      await kv.put(key, "", { ttlMs });

    await other.txn().delete("plain").delete("shared").put("txn", "").commit();
    await other.put("again", "", { ttlMs });
    await other.put("put", "");
    await other.delete("deleted");
    await other.deleteRange({ prefix: "range/" });
    const clientLeases = async (): Promise<number> =>
      (await etcd.ctl("lease", "list")).match(/^(?!53756e64)\w{16}$/gm)!.length;
    await eventually("three leases are left", async () => (await clientLeases()) === 3 || undefined);
    for (const { id } of [plain, shared]) assert.is(await kv.leases.renew(id), ttlMs);
    assert.ok(await kv.get("again"));
  },
);

testWithEtcd("the end of a lease never deletes a key that is attached at the same time", {}, ({ urls }) =>
  inProcess(urls, async (parts) => {
    const { etcd, reader } = parts;
    const context = { argBytes: B("") } as unknown as CallContext;
    const { txn } = transactionAnswers(parts.writer());
    const commit = (op: OpText): Promise<KvTxnResult> =>
      txn({ ...txnArgs([{ ops: [op] }]), ...firstTurn() }, etcd.newCall(), context);
    const lease = "lease-id";
    const attach = (key: string): Promise<KvTxnResult> => commit({ kind: "KV_OP_PUT", key, lease });
    await etcdLeaseAnswers(parts).leaseGrant(
      { lease: B(lease), ttlMs, endsWithKeys: true },
      etcd.newCall(),
      context,
    );
    granted(await attach("first"));

    const results: KvTxnResult[] = [];
    let isReopened = false;
    const ask = etcd.ask.bind(etcd);
    etcd.ask = async (call, requestKind, method, request) => {
      const [op] = (request as TxnRequest).success ?? [];
      const isClosing = String(op?.put?.key).includes("ending/");
      if (isClosing && results.length === 0) results.push(await attach("before closing"));
      if ((method as unknown) === LEASE_REVOKE) results.push(await attach("after closing"));
      const response = await ask(call, requestKind, method, request);
      isReopened ||= String(op?.deleteRange?.key).includes("ending/");
      return response;
    };
    granted(await commit({ kind: "KV_OP_DELETE", key: "first" }));
    await eventually("the lease is open again", () => isReopened || undefined);
    granted(results[0]!);
    assert.ok(await reader().get(B("before closing")));
    granted(await attach("before closing"));

    granted(await commit({ kind: "KV_OP_DELETE", key: "before closing" }));
    await eventually(
      "the lease has ended",
      async () => (await stateOf(etcd, etcd.newCall(), leaseIdOf(B(lease)))).ttlMs === 0 || undefined,
    );
    assertStatus(results[1]!, "KV_GONE");
    assert.is((await reader().read([ENDS_WITH_KEYS]))[0]!.range!.count, "0");
  }),
);

testWithEtcd("few sessions share a lease, and each keeps its own", {}, ({ urls }) =>
  inProcess(urls, async ({ writer }) => {
    const { leases } = writer();
    const keys = Array.from({ length: 40 }, (_, at) => sessionKey(Uint8Array.of(at)));
    const ids = await Promise.all(keys.map((key) => leases.forSession(key)));
    assert.is(new Set(ids).size, 5);
    assert.equal(await Promise.all(keys.map((key) => leases.forSession(key))), ids);
  }),
);

testWithEtcd(
  "through a proxy with a password, leases are renewed at a member or not at all",
  {},
  async (etcd) => {
    for (const command of ["user add root:pw", "user grant-role root root", "auth enable"])
      await etcd.ctl(...command.split(" "));
    const { url, proxy } = await startProxy(etcd);
    try {
      const flags = [PATIENT, "--etcd-user=root:pw"];
      const { stub } = await etcd.gateway([...flags, `--etcd=${url}`]);
      const leases = [B("lease-id")];
      assertStatus(
        (await stub.leaseGrant({ lease: leases[0]!, ttlMs, endsWithKeys: false })).result,
        "KV_OK",
      );
      for (const result of [(await stub.leaseRenew({ leases })).result, await new Caller(stub).lock("job")])
        assertStatus(result, "KV_INVALID", /add etcd's members/);

      const user = { name: "root", password: "pw" };
      const client = new EtcdClient({ urls: [url, etcd.urls[0]!], tls: {}, user }, realClock, 60_000);
      const { control } = client.endpoints[0]!;
      control.stream = () => {
        throw new Error("a renewal was sent to the proxy");
      };
      const renewing = keepAlive(client, client.newCall(), leases.map(leaseIdOf));
      assert.equal(await renewing.finally(() => client.close()), [ttlMs]);
    } finally {
      proxy.process.kill("SIGKILL");
    }
  },
);

test.run();
