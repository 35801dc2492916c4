// test-mostly-waits
/** The etcd leases that a gateway creates, renews and revokes. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EtcdClient } from "../../../src/kv/etcd/client.ts";
import { etcdErrorOf, PROXY_CANNOT_RENEW } from "../../../src/kv/etcd/errors.ts";
import { KeptListings } from "../../../src/kv/etcd/kept-listings.ts";
import { ENDS_WITH_KEYS, endingKey, sessionKey } from "../../../src/kv/etcd/keys.ts";
import { etcdLeaseAnswers, keepAlive, leaseIdOf, stateOf } from "../../../src/kv/etcd/leases.ts";
import { LEASE_LEASES, LEASE_REVOKE } from "../../../src/kv/etcd/protocol.ts";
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
    await etcdLeaseAnswers(parts, new KeptListings(parts.etcd.clock)).leaseGrant(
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

testWithEtcd(
  "a transaction of the largest size can attach keys to a lease that is open",
  {},
  async (etcd) => {
    const { stub } = await etcd.gateway([PATIENT]);
    const lease = "lease-id";
    await stub.leaseGrant({ lease: B(lease), ttlMs, endsWithKeys: true });
    const commit = (checks: number): Promise<KvTxnResult> =>
      new Caller(stub).txn([
        {
          checks: Array.from({ length: checks }, (_, at) => ({ key: `absent/${at}` })),
          ops: Array.from({ length: 127 }, (_, at) => ({ kind: "KV_OP_PUT", key: `${at}`, lease })),
        },
      ]);
    granted(await commit(126));
    assert.is(
      await etcd.ctl("get", "--prefix", String(ENDS_WITH_KEYS.key)),
      "",
      "the lease cannot be closed",
    );
    assertStatus(await commit(127), "KV_TOO_LARGE", /--max-txn-ops/);
    await etcd.ctl("put", String(endingKey(leaseIdOf(B(lease)))), "closed");
    assertStatus(await commit(126), "KV_GONE");
  },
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

/** Returns a client to which the proxy at the first URL appears to need a token for leases, on any version of etcd. */
function clientOfStrictProxy(urls: readonly string[]): EtcdClient {
  const client = new EtcdClient({ urls, tls: {}, user: { name: "root", password: "pw" } }, realClock, 60_000);
  for (const connection of client.endpoints[0]!.connections) {
    const ask = connection.ask.bind(connection);
    connection.ask = (method, ...rest) =>
      method.path === LEASE_LEASES.path
        ? Promise.reject(etcdErrorOf(connection.url, "etcdserver: user name is empty"))
        : ask(method, ...rest);
    connection.stream = () => {
      throw new Error("a renewal was sent to the proxy");
    };
  }
  return client;
}

testWithEtcd(
  "through a proxy with a password, leases are renewed only where etcd accepts the renewal",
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
      const renewal = (await stub.leaseRenew({ leases })).result;
      const lock = await new Caller(stub).lock("job");
      const anonymous = etcd.ctl("lease", "keep-alive", "--once", Buffer.from(leases[0]!).toString("hex"));
      if (await anonymous.then(Boolean, () => false)) {
        assert.equal(granted(renewal).ttlMs, [ttlMs]);
        granted(lock);
      } else {
        for (const result of [renewal, lock]) assertStatus(result, "KV_INVALID", /add etcd's members/);
      }

      for (const urls of [[url], [url, etcd.urls[0]!]]) {
        const client = clientOfStrictProxy(urls);
        const renewing = keepAlive(client, client.newCall(), leases.map(leaseIdOf));
        const outcome = await renewing.catch(({ message }) => message).finally(() => client.close());
        assert.equal(outcome, urls.length === 1 ? PROXY_CANNOT_RENEW : [ttlMs]);
      }
    } finally {
      proxy.process.kill("SIGKILL");
    }
  },
);

test.run();
