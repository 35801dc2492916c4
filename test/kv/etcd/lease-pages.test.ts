/** etcd returns all leases, or all keys of a lease, at once. A gateway asks for them only for the first page. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KeptListings } from "../../../src/kv/etcd/kept-listings.ts";
import { leaseKeyAnswers } from "../../../src/kv/etcd/lease-keys.ts";
import { etcdLeaseAnswers } from "../../../src/kv/etcd/leases.ts";
import { LISTING_KEPT_MS } from "../../../src/kv/etcd/policy.ts";
import { LEASE_LEASES } from "../../../src/kv/etcd/protocol.ts";
import { KV_LEASE_KEYS_MAX, KvConsistency } from "../../../src/kv/gen/kv.ts";
import { callContext } from "../../support/call-context.ts";
import { assertStatus, B, granted, T } from "../../system/behaviour/caller.ts";
import { type ScriptedEtcd, scriptedEtcd } from "./scripted-etcd.ts";
import { numbered } from "./support.ts";

const LIMITS = { valueBytes: 1 << 20, rangeBytes: 1 << 20 };
const LINEARIZABLE = { consistency: KvConsistency.KV_LINEARIZABLE };

/** An etcd whose leases and keys the test changes. Only the lease with the id 1 has keys. */
class Leases {
  readonly parts: ScriptedEtcd = scriptedEtcd();
  ids: number[] = [1];
  keys: string[] = [];
  /** How often etcd has sent all ids, or all keys. */
  wholeLists = 0;

  constructor() {
    this.parts.etcd.ask = async (_call, _kind, method, request) => this.respond(method, request) as never;
  }

  private respond(method: unknown, request: unknown): object {
    const { id, keys } = request as { id: string; keys: boolean };
    if (method === LEASE_LEASES || (keys && this.keys.length > 0)) this.wholeLists += 1;
    if (method === LEASE_LEASES) return { leases: this.ids.map((one) => ({ id: String(one) })) };
    const ttl = this.ids.includes(Number(id)) ? "60" : "0";
    return { ttl, grantedTtl: ttl, keys: keys ? this.keys.map(B) : [] };
  }
}

function leasePager({ parts }: Leases): (from?: Uint8Array) => Promise<{ ids: number[]; next: Uint8Array }> {
  const { leases } = etcdLeaseAnswers(parts, new KeptListings(parts.etcd.clock));
  return async (from = Buffer.alloc(8)) => {
    const page = granted(await leases({ from, ...LINEARIZABLE }, parts.etcd.newCall(), callContext()));
    return { ids: page.leases.map(({ lease }) => Buffer.from(lease).readUInt32BE(4)), next: page.next };
  };
}

test("the pages of the leases are in order, leave out ended leases, and fetch the ids once", async () => {
  const etcd = new Leases();
  const ids = Array.from({ length: 1_200 }, (_, at) => at + 1);
  etcd.ids = ids.toReversed();
  const page = leasePager(etcd);
  const first = await page();
  etcd.ids = etcd.ids.filter((id) => id !== 700);
  const second = await page(first.next);
  const third = await page(second.next);
  assert.is([...first.ids, ...second.ids, ...third.ids].join(), ids.filter((id) => id !== 700).join());
  assert.equal([third.next.some(Boolean), etcd.wholeLists], [false, 1]);

  // A listing that continues here from another gateway gets nothing of one that has ended.
  etcd.ids.push(5_000);
  assert.is((await page(second.next)).ids.at(-1), 5_000);
});

test("a first page always sees new leases, and a late page fetches them again", async () => {
  const etcd = new Leases();
  etcd.ids = Array.from({ length: 600 }, (_, at) => at + 2);
  const page = leasePager(etcd);
  await page();
  etcd.ids.push(1);
  const { ids, next } = await page();
  assert.is(ids[0], 1);
  etcd.ids.push(5_000);
  await etcd.parts.time.advance(LISTING_KEPT_MS + 1);
  assert.is((await page(next)).ids.at(-1), 5_000);
});

test("the pages of a lease's keys fetch the keys once, and notice the end of the lease", async () => {
  const etcd = new Leases();
  const keys = numbered("k/", 2 * KV_LEASE_KEYS_MAX + 5);
  etcd.keys = keys.toReversed();
  const { leaseKeys } = leaseKeyAnswers(etcd.parts, LIMITS, new KeptListings(etcd.parts.etcd.clock));
  const args = {
    lease: Uint8Array.of(0, 0, 0, 0, 0, 0, 0, 1),
    spans: [{ start: B(""), end: B("") }],
    ...LINEARIZABLE,
  };
  const page = (from: Uint8Array) => leaseKeys({ ...args, from }, etcd.parts.etcd.newCall(), callContext());
  const listed: string[] = [];
  let from: Uint8Array = B("");
  do {
    const ok = granted(await page(from));
    listed.push(...ok.keys.map(T));
    from = ok.next;
  } while (from.length > 0);
  assert.equal([listed.join() === keys.join(), etcd.wholeLists], [true, 1]);

  const { next } = granted(await page(B("")));
  etcd.ids = [];
  assertStatus(await page(next), "KV_GONE");
});

test.run();
