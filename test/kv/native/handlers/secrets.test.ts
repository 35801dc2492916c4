/** A member's secret: who can create it, and for how long public ids still count. */
import { randomBytes } from "node:crypto";
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { SecretOutcome } from "../../../../src/kv/front/secret-source.ts";
import { KV_MAY_ADMINISTER, KV_SECRET_SIZE, KV_SESSION_MIN_MS, KvStatus } from "../../../../src/kv/gen/kv.ts";
import { MemberSecrets } from "../../../../src/kv/native/handlers/secrets.ts";
import { handlersFrom } from "../../../../src/kv/protocol/handlers.ts";
import type { WriteName } from "../../../../src/kv/protocol/procedures.ts";
import { LogOfWrites } from "../../../support/log-of-writes.ts";

const EMPTY = new Uint8Array(0);
const BRANCH = { checks: [], ops: [] };

class Bench extends LogOfWrites {
  withPermissions(): this {
    const admin = { who: "user:root", denied: false, may: KV_MAY_ADMINISTER, start: EMPTY, end: EMPTY };
    this.apply("changeAccess", { granted: [admin], revoked: [] });
    return this;
  }

  secretFor(session: Uint8Array, canCatchUp = true): Promise<SecretOutcome> {
    const kv = handlersFrom((name) => (args) => ({ result: this.apply(name as WriteName, args) }));
    const reads = { pass: async () => canCatchUp };
    return new MemberSecrets({ kv, machine: this.machine, reads, random: { bytes: randomBytes } }).secretFor(
      session,
    );
  }

  writeIn(session: Uint8Array): KvStatus {
    return this.apply("txn", { session, sequence: 1, branches: [BRANCH, BRANCH] }).status;
  }
}

test("a client cannot plant a secret before the first grant", () => {
  const bench = new Bench();
  assert.is(bench.apply("createSecret", { secret: randomBytes(KV_SECRET_SIZE) }).status, KvStatus.KV_INVALID);
  assert.is(bench.machine.secret.value, undefined);
});

test("the first secret stays, also after a restart", async () => {
  const bench = new Bench().withPermissions();
  const first = { bytes: Uint8Array.from(randomBytes(KV_SECRET_SIZE)), createdMs: bench.nowMs };
  for (const secret of [first.bytes, randomBytes(KV_SECRET_SIZE)]) bench.apply("createSecret", { secret });
  const { hash } = bench.machine.secret;
  await bench.restart();
  assert.equal(bench.machine.secret.value, first);
  assert.is(bench.machine.secret.hash, hash);
});

test("a server that cannot catch up does not conclude that there is no secret", async () => {
  assert.is((await new Bench().secretFor(randomBytes(8), false)).kind, "unavailable");
});

test("a delayed attempt with public ids is rejected once its retry has the secret", async () => {
  const bench = new Bench().withPermissions();
  const session = randomBytes(8);
  await bench.secretFor(session);
  assert.is(bench.writeIn(session), KvStatus.KV_INVALID);
});

test("a public session counts only for ten minutes after the secret's creation", async () => {
  const bench = new Bench().withPermissions();
  for (const [passedMs, counts] of [
    [0, true],
    [2 * KV_SESSION_MIN_MS, true],
    [1, false],
  ] as const) {
    bench.nowMs += passedMs;
    const session = randomBytes(8);
    bench.writeIn(session);
    const outcome = await bench.secretFor(session);
    assert.equal(outcome, {
      kind: "found",
      secret: bench.machine.secret.value!.bytes,
      isPublicSessionUsed: counts,
    });
  }
});

test.run();
