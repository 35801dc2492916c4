import { leaseBytes } from "../client/lease-id.ts";
import { KV_LEASE_MAX_MS, KV_LEASE_MIN_MS, KV_LEASES, KvConsistency, KvStatus } from "../gen/kv.ts";
import { JsonFields } from "./json-fields.ts";
import { invalid, Problem } from "./problem.ts";
import type { ApiRequest, Reply, Route } from "./route.ts";

export const LEASE_ROUTES: readonly Route[] = [
  { method: "GET", path: "leases", parameters: ["cursor"], lane: "listings", answer: list },
  { method: "POST", path: "leases", parameters: [], bodyBytes: 1_024, answer: grant },
  { method: "POST", path: "leases/{id}", parameters: [], lane: "renewals", answer: renew },
  { method: "DELETE", path: "leases/{id}", parameters: [], lane: "renewals", answer: revoke },
];

const GONE = "there is no such lease; it may have expired or been revoked";

export function checkedTtl(ttlMs: number): number {
  if (ttlMs >= KV_LEASE_MIN_MS && ttlMs <= KV_LEASE_MAX_MS) return ttlMs;
  throw invalid(`ttlMs must be between ${KV_LEASE_MIN_MS} and ${KV_LEASE_MAX_MS}`);
}

async function grant({ writes, body }: ApiRequest): Promise<Reply> {
  const fields = JsonFields.of(body);
  const ttlMs = checkedTtl(fields.required("ttlMs", fields.integer("ttlMs")));
  fields.end();
  const id = await writes.grant(ttlMs, false);
  return { status: 201, headers: { location: `/v1/leases/${id}` }, json: { id, ttlMs } };
}

async function renew({ kv, name }: ApiRequest): Promise<Reply> {
  const id = name.toString();
  const ttlMs = await kv.leases.renew(id);
  if (ttlMs === undefined) throw new Problem("GONE", GONE);
  return { json: { id, ttlMs } };
}

async function revoke({ kv, name }: ApiRequest): Promise<Reply> {
  // Also where an earlier try has ended it: that is no failure.
  return { json: { deleted: (await kv.leases.revoke(name.toString())) ?? 0 } };
}

async function list({ kv, query }: ApiRequest): Promise<Reply> {
  const cursor = query.text("cursor");
  const from = cursor ? leaseBytes(cursor) : new Uint8Array(8);
  const delivery = kv.delivery(KV_LEASES, {});
  const { result } = await delivery.carryOut(KV_LEASES, { from, consistency: KvConsistency.KV_LINEARIZABLE });
  if (result.status !== KvStatus.KV_OK) throw delivery.refusal(result);
  const hex = (lease: Uint8Array): string => Buffer.from(lease).toString("hex");
  const { leases, next } = result.ok;
  return {
    buildJson: () => ({
      leases: leases.map(({ lease, ...state }) => ({ id: hex(lease), ...state })),
      cursor: next.some(Boolean) ? hex(next) : undefined,
    }),
  };
}
