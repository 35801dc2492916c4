/** The work of one round, which creates and ends members of every resource. */
import * as assert from "uvu/assert";
import { KV_LEASE_MIN_MS } from "../../../src/kv/gen/kv.ts";
import { withKey } from "../../support/tenants.ts";
import {
  currentRevision,
  grant,
  joinQueue,
  LONG_TTL_MS,
  newId,
  newName,
  newRight,
  put,
  requireOk,
  revoke,
  times,
  watch,
} from "./requests.ts";
import type { AgeingServer } from "./site.ts";

/** The prefix of the keys and lock entries that are left to expire. */
export const EXPIRING = "ann/expiring/";
const LEASES_AT_ONCE = 500;
const ITEMS_PER_VISIT = 10;

/** Grants `count` leases, and revokes the `previous` leases meanwhile. Returns the new ids. */
export async function replaceLeases(
  server: AgeingServer,
  previous: readonly Buffer[],
  count: number,
): Promise<Buffer[]> {
  const stub = await server.connect();
  const ids = Array.from({ length: count }, newId);
  for (let at = 0; at < Math.max(count, previous.length); at += LEASES_AT_ONCE) {
    await Promise.all(ids.slice(at, at + LEASES_AT_ONCE).map((id) => grant(stub, id).then(requireOk)));
    await revoke(stub, previous.slice(at, at + LEASES_AT_ONCE));
  }
  server.disconnect();
  return ids;
}

/** Acts as a client that connects, uses every feature, and disappears without cleaning up. */
export async function visit(server: AgeingServer): Promise<void> {
  await Promise.all([abandonWaits(server), replaceKeys(server), useHttp(server)]);
  server.disconnect();
}

/** Leaves a connection with watches and lock waiters. */
async function abandonWaits(server: AgeingServer): Promise<void> {
  const stub = await server.connect();
  const revision = await currentRevision(server.tenants.ann.kv);
  const lock = newName(EXPIRING);
  await times(ITEMS_PER_VISIT, async () => {
    watch(stub, revision, 60_000).catch(() => {});
    const { result } = await joinQueue(stub, lock, KV_LEASE_MIN_MS);
    assert.ok("ok" in result, JSON.stringify(result));
    stub.lockWait({ place: result.ok.place, waitMs: 60_000 }).catch(() => {});
  });
  requireOk(await put(stub, "ann/large", 20_000));
}

/** Writes and deletes keys with leases. The authors alternate, so that the changes need separate stamps. */
async function replaceKeys({ tenants: { ann, root } }: AgeingServer): Promise<void> {
  await times(ITEMS_PER_VISIT, async () => {
    const key = newName("ann/keys/");
    await ann.kv.put(key, "value", { ttlMs: LONG_TTL_MS });
    assert.ok(await ann.kv.get(key));
    await root.kv.delete(key);
  });
}

async function useHttp(server: AgeingServer): Promise<void> {
  const key = newName("ann/http/");
  assert.is(await server.openEvents(key), 200);
  const { status } = await server.tenants.ann.http.ask(`PUT keys/${key}`, withKey(key, "value"));
  assert.ok(status < 300, `status ${status}`);
  await server.tenants.ann.kv.delete(key);
}

export async function replacePermissions({ tenants: { root } }: AgeingServer): Promise<void> {
  const rights = Array.from({ length: 100 }, () => newRight());
  await root.kv.access.change({ granted: rights });
  await root.kv.access.change({ revoked: rights });
}
