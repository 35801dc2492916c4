import { test } from "uvu";
import * as assert from "uvu/assert";
import { deleteKey } from "../../../../src/kv/front/http/keys.ts";
import { LEASE_ROUTES } from "../../../../src/kv/front/http/leases.ts";
import { Problem } from "../../../../src/kv/front/http/problem.ts";
import { KvUnavailableError, KvUncertainError } from "../../../../src/kv/index.ts";
import { failureOf, failureOfClass } from "../../../support/failure.ts";

const UNAVAILABLE = new KvUnavailableError("no quorum", []);

test("a failed grant names its lease only if the lease may exist", async () => {
  const { answer } = LEASE_ROUTES.find(({ method, path }) => method === "POST" && path === "leases")!;
  const grantFailingWith = (error: Error): Promise<unknown> => {
    const kv = { randomLeaseId: () => Buffer.alloc(8, 1), leases: { create: () => Promise.reject(error) } };
    return answer({ kv, body: Buffer.from('{"ttlMs":60000}') } as never);
  };
  const { code, fields } = await failureOfClass(Problem, grantFailingWith(new KvUncertainError("lost", [])));
  assert.equal([code, fields], ["UNCERTAIN", { leftover: "/v1/leases/0101010101010101" }]);
  assert.is(await failureOf(grantFailingWith(UNAVAILABLE)), UNAVAILABLE);
});

test("a deletion that is retried after a compaction is uncertain if its mark cannot be read", async () => {
  const kv = { transact: async () => ({ revision: 7, results: [] }) };
  const idempotency = { isMarked: () => Promise.reject(UNAVAILABLE) };
  const deleting = deleteKey({ kv, idempotency, name: Buffer.from("key") } as never);
  const { code, message } = await failureOfClass(Problem, deleting);
  assert.is(code, "UNCERTAIN");
  assert.match(message, "was applied at revision 7");
});

test.run();
