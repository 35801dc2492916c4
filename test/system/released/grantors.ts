/** Checks whether the leases in a release's data know who granted them. */
import * as assert from "uvu/assert";
import { KV_MAY_WRITE } from "../../../src/kv/gen/kv.ts";
import { certificates, KvClient, KvDeniedError } from "../../../src/kv/index.ts";
import { failureOfClass } from "../../support/failure.ts";
import { certsOf } from "./certified.ts";
import { toBytes } from "./truth.ts";

const KEY = "guest/key";

/**
 * Lets the user `guest` try to attach a key to leases of the user `admin`. That works only if they have no grantor.
 * @param leases  their ids. Each must have a key.
 */
export async function requireGrantors(
  admin: KvClient,
  address: string,
  leases: readonly string[],
  hasGrantors: boolean = false,
): Promise<void> {
  const span = { start: toBytes("guest/"), end: toBytes("guest0") };
  await admin.access.change({ granted: [{ who: "user:guest", denied: false, may: KV_MAY_WRITE, ...span }] });
  const transport = certificates(await certsOf("guest"));
  await using guest = new KvClient({ servers: [address], timeoutMs: 60_000, transport });
  assert.ok(leases.length > 0);
  for (const lease of leases) {
    const attaching = guest.put(KEY, "", { lease });
    await (hasGrantors ? failureOfClass(KvDeniedError, attaching) : attaching);
  }
  await admin.delete(KEY);
}
