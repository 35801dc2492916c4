/** A secret never leaves its cluster, but it shows in the id of a lease that is granted with an Idempotency-Key. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { KV_LEASE_MAX_MS } from "../../../src/kv/gen/kv.ts";
import type { KvClient } from "../../../src/kv/index.ts";
import { eventually } from "../../support/eventually.ts";
import { HttpCaller } from "../../support/http-api.ts";
import { publicLease, withKey } from "../../support/tenants.ts";
import { certsOf } from "./certified.ts";
import type { SecretGrant } from "./truth.ts";

/** The port is fixed, so the caller needs a network namespace of its own. */
const HTTP_PORT = 9101;
/** The flags that a server needs for the requests below. */
export const HTTP_FLAGS: readonly string[] = [`--http=${HTTP_PORT}`, "--http-data"];
export const GRANT_TTL_MS: number = KV_LEASE_MAX_MS;

async function grant(idempotencyKey: string): Promise<string> {
  const certs = await certsOf("admin");
  const file = (name: string): Buffer => readFileSync(join(certs, name));
  const tls = { ca: file("ca.crt"), cert: file("client.crt"), key: file("client.key") };
  const http = await new HttpCaller(HTTP_PORT, tls).ready();
  const { status, json } = await http.ask("POST leases", withKey(idempotencyKey, { ttlMs: GRANT_TTL_MS }));
  assert.is(status, 201, JSON.stringify(json));
  return json.id;
}

/** Makes a cluster with permissions create its secret, and returns a lease whose id depends on that secret. */
export function grantWithSecret(kv: KvClient): Promise<SecretGrant> {
  let attempt = 0;
  return eventually("the secret is used", async () => {
    const idempotencyKey = `grant ${attempt++}`;
    const id = await grant(idempotencyKey);
    if (id !== publicLease(idempotencyKey, GRANT_TTL_MS, false, "admin")) return { idempotencyKey, id };
    await kv.leases.revoke(id);
    return undefined;
  });
}

/** Repeats the grant. Without the original secret, the lease would have another id. */
export async function requireSecret({ idempotencyKey, id }: SecretGrant): Promise<void> {
  assert.is(await grant(idempotencyKey), id, "the secret is the same");
}
