import { KV_LEASE_MAX_MS, KV_LEASE_MIN_MS } from "../../gen/kv.ts";
import { JsonFields } from "./json-fields.ts";
import { type Leftover, uncertainWith, undo } from "./leftovers.ts";
import { invalid, Problem, problemOf } from "./problem.ts";
import type { Reply } from "./reply.ts";
import type { ApiRequest, Route } from "./route.ts";

export const LEASE_ROUTES: readonly Route[] = [
  { method: "GET", path: "leases", parameters: ["cursor"], lane: "listings", answer: list },
  { method: "POST", path: "leases", parameters: [], bodyBytes: 1_024, answer: grant },
  {
    method: "POST",
    path: "leases/{id}",
    parameters: [],
    lane: "renewals",
    isRepeatable: true,
    answer: renew,
  },
  { method: "DELETE", path: "leases/{id}", parameters: [], lane: "renewals", answer: revoke },
];

export const GONE = "there is no such lease; it may have expired or been revoked";

export function checkedTtl(ttlMs: number): number {
  if (ttlMs >= KV_LEASE_MIN_MS && ttlMs <= KV_LEASE_MAX_MS) return ttlMs;
  throw invalid(`ttlMs must be between ${KV_LEASE_MIN_MS} and ${KV_LEASE_MAX_MS}`);
}

async function grant(request: ApiRequest): Promise<Reply> {
  const { idempotency, body } = request;
  const fields = JsonFields.of(body);
  const ttlMs = checkedTtl(fields.required("ttlMs", fields.integer("ttlMs")));
  fields.end();
  await idempotency?.claim(`grant ${ttlMs}`);
  const id = await grantOnce(request, ttlMs);
  return { status: 201, headers: { location: leftoverOf(id).url }, json: { id, ttlMs } };
}

/** Creates a lease, and returns its id. A retry of a successful request only renews it, so an ended lease stays ended. */
async function grantOnce(request: ApiRequest, ttlMs: number): Promise<string> {
  const { kv, idempotency, timeoutMs } = request;
  const firstId = newLeaseId(request, ttlMs, false);
  const fact = `granted ${firstId}`;
  if (await idempotency?.isMarked(fact)) {
    if ((await kv.leases.renew(firstId, { timeoutMs })) === undefined) throw new Problem("GONE", GONE);
    return firstId;
  }
  const id = await create(request, firstId, ttlMs, false);
  await idempotency?.mark(fact);
  return id;
}

/** Runs a put with a lease of its own. If the put fails, the lease is revoked or named in the response. */
export async function withOwnLease(
  request: ApiRequest,
  ttlMs: number,
  put: (lease: string) => Promise<Reply>,
): Promise<Reply> {
  const { kv, idempotency, timeoutMs } = request;
  const id = newLeaseId(request, ttlMs, true);
  const fact = `put with ${id}`;
  if (await idempotency?.isMarked(fact)) {
    // This is a retry. Repeat the put before renewing the lease, so that a different request with the same
    // Idempotency-Key fails without renewing it.
    const repeated = await put(id);
    await kv.leases.renew(id, { timeoutMs });
    return repeated;
  }
  const reply = await grantAndPut(request, id, ttlMs, put);
  await idempotency?.mark(fact);
  return reply;
}

async function grantAndPut(
  request: ApiRequest,
  firstId: string,
  ttlMs: number,
  put: (lease: string) => Promise<Reply>,
): Promise<Reply> {
  const { kv, idempotency, timeoutMs } = request;
  // A lease from an earlier request with this Idempotency-Key may have a key, so it must never be revoked here.
  if (idempotency !== undefined && (await kv.leases.renew(firstId, { timeoutMs })) !== undefined)
    return put(firstId);
  const id = await create(request, firstId, ttlMs, true);
  try {
    return await put(id);
  } catch (error) {
    const problem = problemOf(error);
    if (problem === undefined) throw error;
    const { code, message, status } = problem;
    const leftover = leftoverOf(id);
    // A duplicate request shares the lease. Revoke it only if every server would reject that duplicate too.
    const isUnused = idempotency === undefined ? code !== "UNCERTAIN" : [400, 403, 412].includes(status);
    if (isUnused) {
      await undo(request, leftover, () => kv.leases.revoke(id));
      throw error;
    }
    if (status === 503 || status === 504) throw uncertainWith(leftover, error);
    throw new Problem(code, message, { status, fields: { leftover: leftover.url } });
  }
}

function newLeaseId({ kv, idempotency }: ApiRequest, ttlMs: number, endsWithKeys: boolean): string {
  const id = idempotency?.leaseId(ttlMs, endsWithKeys) ?? kv.randomLeaseId();
  // A gateway drops the top bit, and would list the lease under another id.
  id[0]! &= 0x7f;
  return id.toString("hex");
}

/** Creates a lease, and returns its id. Without an Idempotency-Key, that can differ from `firstId`. */
async function create(
  { kv, idempotency }: ApiRequest,
  firstId: string,
  ttlMs: number,
  endsWithKeys: boolean,
): Promise<string> {
  const lease = Buffer.from(firstId, "hex");
  try {
    if (idempotency === undefined) await kv.leases.create(lease, ttlMs, endsWithKeys);
    else await kv.leases.createAs(lease, ttlMs, endsWithKeys);
  } catch (error) {
    const isUncertain = problemOf(error)?.code === "UNCERTAIN";
    throw isUncertain ? uncertainWith(leftoverOf(lease.toString("hex")), error) : error;
  }
  return lease.toString("hex");
}

function leftoverOf(id: string): Leftover {
  return { description: "a lease", url: `/v1/leases/${id}` };
}

async function renew({ kv, name }: ApiRequest): Promise<Reply> {
  const id = name.toString();
  const ttlMs = await kv.leases.renew(id);
  if (ttlMs === undefined) throw new Problem("GONE", GONE);
  return { json: { id, ttlMs } };
}

async function revoke({ kv, idempotency, name }: ApiRequest): Promise<Reply> {
  const id = name.toString();
  const countName = `deleted with ${id}`;
  await idempotency?.claim(`revoke ${id}`).catch((error: unknown) => {
    // Continue if the store is too full or busy to record the Idempotency-Key, because revoking a
    // lease frees resources.
    const code = problemOf(error)?.code;
    if (code !== "NO_SPACE" && code !== "BUSY") throw error;
  });
  const deleted = await kv.leases.revoke(id);
  // If no keys were deleted, succeed with the count that an earlier attempt of this request recorded, or with 0.
  if (!deleted) return { json: { deleted: (await idempotency?.markedCount(countName)) ?? 0 } };
  await idempotency?.markCount(countName, deleted);
  return { json: { deleted } };
}

async function list({ kv, query }: ApiRequest): Promise<Reply> {
  const { leases, next } = await kv.leases.page(query.text("cursor") || undefined);
  return { buildJson: () => ({ leases, cursor: next }) };
}
