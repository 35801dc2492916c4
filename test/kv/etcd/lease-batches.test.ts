import { test } from "uvu";
import * as assert from "uvu/assert";
import { KeptListings } from "../../../src/kv/etcd/kept-listings.ts";
import { KeyLeases } from "../../../src/kv/etcd/key-leases.ts";
import { endingKey } from "../../../src/kv/etcd/keys.ts";
import { etcdLeaseAnswers, keepAlive } from "../../../src/kv/etcd/leases.ts";
import { LEASE_LEASES, LEASE_REVOKE, LEASE_TIME_TO_LIVE } from "../../../src/kv/etcd/protocol.ts";
import type { TxnRequest } from "../../../src/kv/gen/etcd.ts";
import { KvStatus } from "../../../src/kv/gen/kv.ts";
import { callContext } from "../../support/call-context.ts";
import { keyValue, REVISION, rangeOf, type ScriptedEtcd, scriptedEtcd } from "./scripted-etcd.ts";

/** Gives etcd these leases, without keys. Returns the list to which the ids of revocations are added. */
function serveLeases(
  { etcd }: ScriptedEtcd,
  ids: readonly string[],
  succeeds: (request: TxnRequest) => boolean = () => true,
): string[] {
  const revoked: string[] = [];
  const respond = (method: unknown, request: unknown): object => {
    if (method === LEASE_LEASES) return { leases: ids.map((id) => ({ id })) };
    if (method === LEASE_TIME_TO_LIVE) return { ttl: "60", grantedTtl: "60", keys: [] };
    if (method !== LEASE_REVOKE) return { succeeded: succeeds(request as TxnRequest) };
    revoked.push((request as { id: string }).id);
    return {};
  };
  etcd.ask = async (_call, _kind, method, request) => respond(method, request) as never;
  return revoked;
}

test("a large revocation sends requests only for the named leases that still exist", async () => {
  const parts = scriptedEtcd();
  const revoked = serveLeases(parts, ["7", "150", "999"]);
  const leases = Array.from({ length: 200 }, (_, at) => Uint8Array.of(0, 0, 0, 0, 0, 0, 0, at + 1));
  const { leaseRevoke } = etcdLeaseAnswers(parts, new KeptListings(parts.etcd.clock));
  const result = await leaseRevoke({ leases, onlyLate: false }, parts.etcd.newCall(), callContext());
  assert.equal(result, { status: KvStatus.KV_OK, ok: { ended: 2, deleted: 0 } });
  assert.equal(revoked, ["7", "150"]);
});

test("a lease that another gateway has closed does not keep the other empty leases alive", async () => {
  let lease = 0;
  const parts = scriptedEtcd(({ revision }) =>
    rangeOf([keyValue("key", { lease: revision === REVISION - 1 ? ++lease : 0 })]),
  );
  const leavesOutClosed = ({ success = [] }: TxnRequest): boolean =>
    success.every(({ put }) => !endingKey("2").equals(put!.key as Uint8Array));
  const revoked = serveLeases(parts, ["1", "2", "3"], leavesOutClosed);
  const deletions = ["a", "b", "c"].map((key) => ({ deleteRange: { key: Buffer.from(key) } }));
  new KeyLeases(parts).noteWrite(deletions, REVISION);
  await parts.time.advance(1_000);
  assert.equal(revoked, ["1", "3"]);
});

test("a retried renewal sends nothing if the abandoned attempt has received all responses", async () => {
  const { etcd } = scriptedEtcd();
  let streams = 0;
  async function* stream(): AsyncGenerator<object> {
    streams += 1;
    yield* [
      { id: "2", ttl: "20" },
      { id: "1", ttl: "10" },
    ];
  }
  etcd.withFailover = async (_call, _kind, attempt) => {
    await attempt({ stream } as never, {} as never, 0);
    return attempt({ stream } as never, {} as never, 0);
  };
  assert.equal(await keepAlive(etcd, etcd.newCall(), ["1", "2"]), [10_000, 20_000]);
  assert.is(streams, 1);
});

test.run();
