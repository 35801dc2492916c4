// test-mostly-waits
/** The gateway's copy of the rights after a restore of etcd. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Refused } from "../../../src/kv/etcd/errors.ts";
import { ACCESS_KEY } from "../../../src/kv/etcd/keys.ts";
import { TXN } from "../../../src/kv/etcd/protocol.ts";
import { transactionAnswers } from "../../../src/kv/etcd/transactions.ts";
import { KV_MAY_READ, type KvPair, kvAccessOkCodec } from "../../../src/kv/gen/kv.ts";
import { RIGHTS_CHANGED } from "../../../src/kv/protocol/model/access.ts";
import type { CallContext } from "../../../src/oncrpc/procedure.ts";
import { encodeXdr } from "../../../src/xdr/index.ts";
import { eventually } from "../../support/eventually.ts";
import { failureOfClass } from "../../support/failure.ts";
import { testWithEtcd } from "../../support/real-etcd.ts";
import { txnArgs } from "../../support/transactions.ts";
import { B, firstTurn, under } from "../../system/behaviour/caller.ts";
import { type InProcess, inProcess, startProxy } from "./support.ts";

function rightsFor(who: string, rightsVersion: number = 0): Uint8Array {
  const rights = [{ who, denied: false, may: KV_MAY_READ, ...under("k") }];
  return encodeXdr(kvAccessOkCodec, { rightsVersion, rights });
}

async function grantOnly({ etcd, reader }: InProcess, who: string): Promise<KvPair> {
  await etcd.ask(etcd.newCall(), "once", TXN, {
    success: [{ put: { key: ACCESS_KEY, value: rightsFor(who) } }],
  });
  return (await reader().get(ACCESS_KEY))!;
}

async function put(parts: InProcess): Promise<unknown> {
  const { etcd } = parts;
  const { txn } = transactionAnswers(parts.writer());
  const args = { ...txnArgs([{ ops: [{ kind: "KV_OP_PUT", key: "k" }] }]), ...firstTurn() };
  return txn(args, etcd.newCall(), { argBytes: B("") } as unknown as CallContext);
}

testWithEtcd("old changes from a watch do not reinstate revoked rights", {}, ({ urls }) =>
  inProcess(urls, async (parts) => {
    const { rights, reader } = parts;
    const revoked = await grantOnly(parts, "user:bob");
    await grantOnly(parts, "user:alice");
    rights.restored();
    for (const when of ["before the first read", "after it"]) {
      rights.watched(revoked, revoked.modRevision, rights.epoch);
      rights.watched(revoked, 1_000, rights.epoch - 1);
      assert.is(rights.access.all[0]!.who, "user:alice", when);
      await reader().read();
    }
  }),
);

testWithEtcd("calls that detect a restore do not use lost rights of the same version", {}, ({ urls }) =>
  inProcess(urls, async (parts) => {
    const { etcd, rights, reader } = parts;
    const { modRevision } = await grantOnly(parts, "user:alice");
    const withFailover = etcd.withFailover.bind(etcd);
    const detectRestoreIn = (wanted: string): void => {
      rights.access.restore(rightsFor("user:lost", modRevision));
      etcd.withFailover = (call, requestKind, attempt) => {
        if (requestKind === wanted) {
          etcd.withFailover = withFailover;
          rights.restored();
        }
        return withFailover(call, requestKind, attempt);
      };
    };
    detectRestoreIn("repeatable");
    await reader().read();
    assert.equal([rights.access.version, rights.access.all[0]!.who], [modRevision, "user:alice"]);

    detectRestoreIn("conditional");
    assert.is((await failureOfClass(Refused, put(parts))).message, RIGHTS_CHANGED);
    assert.is(await reader().get(B("k")), undefined);
  }),
);

/** Gives the copy other rights of the same version, as an undetected restore does. */
async function checkLostRights(parts: InProcess, interrupt: () => void): Promise<void> {
  const { rights, reader } = parts;
  await reader().read();
  const stored = await grantOnly(parts, "user:alice");
  const loseRights = async (): Promise<void> => {
    rights.watched({ ...stored, value: rightsFor("user:lost") }, stored.modRevision, rights.epoch);
    assert.is(rights.access.all[0]!.who, "user:lost");
    interrupt();
    await eventually("the copy is doubtful", () => rights.isDoubtful || undefined);
  };
  await loseRights();
  await reader().read();
  assert.is(rights.access.all[0]!.who, "user:alice");

  await loseRights();
  assert.is((await failureOfClass(Refused, put(parts))).message, RIGHTS_CHANGED);
  assert.is(await reader().get(B("k")), undefined);
  await put(parts);
  assert.ok(await reader().get(B("k")));
}

testWithEtcd("lost rights are not used on a new connection, even if no restore is detected", {}, ({ urls }) =>
  inProcess(urls, async (parts) => {
    await checkLostRights(parts, () => parts.etcd.endpoints[0]!.requests.reconnect());
    assert.not.ok(parts.rights.isDoubtful);
  }),
);

testWithEtcd(
  "lost rights are not used behind a proxy, whose connection survives a restore",
  {},
  async (etcd) => {
    const { url, proxy } = await startProxy(etcd);
    await inProcess([url], (parts) => checkLostRights(parts, () => {})).finally(() =>
      proxy.process.kill("SIGKILL"),
    );
  },
);

test.run();
