/** The fields that the audit log has for each procedure. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Audit } from "../../../../src/kv/front/audit/audit.ts";
import { KvChangeKind, KvStatus } from "../../../../src/kv/gen/kv.ts";
import type { KvName } from "../../../../src/kv/protocol/procedures.ts";
import { URI_USERS } from "../../../../src/kv/protocol/uri-users.ts";
import { callContext } from "../../../support/call-context.ts";
import { eventually } from "../../../support/eventually.ts";
import { scratchDirectory } from "../../../support/scratch-directory.ts";

const path = join(scratchDirectory(), "audit.log");
const audit = new Audit(path, (problem) => assert.unreachable(problem));
const lines = (): string[] => readFileSync(path, "utf8").split("\n").slice(0, -1);

async function lineOf(name: KvName, args: object, ok: object = {}, status: KvStatus = KvStatus.KV_OK) {
  const before = lines().length;
  const end = audit.begin(name, { cluster: true }, callContext(), args);
  end!(status, { header: { server: 1, revision: 9 }, result: { status, ok } });
  return JSON.parse(await eventually("a line is written", () => lines()[before]));
}

test("a change of members names the member", async () => {
  const { member } = await lineOf("changeMembers", {
    change: { kind: KvChangeKind.KV_REMOVE_MEMBER, remove: 3 },
  });
  assert.equal(member, { remove: 3 });
});

test("a move of the leader names the new leader, or null if any server will do", async () => {
  assert.is((await lineOf("moveLeader", { server: 2 })).leader, 2);
  assert.is((await lineOf("moveLeader", { server: 0 })).leader, null);
});

test("a change of the setting for URI users names its new state", async () => {
  const stateOf = async (change: object) =>
    (await lineOf("changeAccess", { granted: [], revoked: [], ...change })).uriUsers;
  assert.is(await stateOf({ granted: [URI_USERS] }), true);
  assert.is(await stateOf({ revoked: [URI_USERS] }), false);
  assert.is(await stateOf({ granted: [{ ...URI_USERS, who: "user:ann" }] }), undefined);
});

test("a compaction names the oldest revision that is kept", async () => {
  assert.is((await lineOf("compact", { revision: 7 })).oldest, 7);
});

test("a deletion names its key, in base64 if the key is binary", async () => {
  const changesOf = async (key: Buffer) => (await lineOf("delete", { key })).changes;
  assert.equal(await changesOf(Buffer.from("a")), [{ kind: "delete", key: "a" }]);
  assert.equal(await changesOf(Buffer.of(0xff)), [{ kind: "delete", keyBase64: "/w==" }]);
});

test("a call is still logged if its deleted keys cannot be looked up", async () => {
  audit.port = { changesIn: () => Promise.reject(new Error("the history is compacted")) };
  const { leases, revision, changes } = await lineOf(
    "leaseRevoke",
    { leases: [Buffer.of(0xab)] },
    { ended: 1, deleted: 2 },
  );
  assert.equal([leases, revision, changes], [["ab"], 9, null]);
});

test("a lock request names its entry, with or without a limit", async () => {
  for (const name of ["lock", "lockWithLimit"] as const) {
    const { changes } = await lineOf(name, {}, { place: Buffer.from("locks/a/01") });
    assert.equal(changes, [{ kind: "put", key: "locks/a/01" }], name);
  }
});

test("a series names its key, its last revision and the number of its puts", async () => {
  const args = { key: Buffer.from("k"), values: [Buffer.from("a"), Buffer.from("b")] };
  const { changes, revision, puts } = await lineOf("putSeries", args, { revision: 7 });
  assert.equal([changes, revision, puts], [[{ kind: "put", key: "k" }], 8, 2]);
});

test("an uncertain write has unknown changes, unless its procedure never changes keys", async () => {
  assert.is((await lineOf("lockWithLimit", {}, {}, KvStatus.KV_UNCERTAIN)).changes, null);
  assert.is((await lineOf("lockWait", {}, {}, KvStatus.KV_UNCERTAIN)).changes, undefined);
});

test.run();
