/** Who may do what: rights, denials, and that somebody can always change them. */

import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  KV_MAY_ADMINISTER,
  KV_MAY_READ,
  KV_MAY_WRITE,
  type KvRight,
  KvStatus,
} from "../../../../src/kv/gen/kv.ts";
import type { KeySpan } from "../../../../src/kv/protocol/arguments.ts";
import { Access } from "../../../../src/kv/protocol/model/access.ts";
import fc from "../../../support/fast-check.ts";

const NO_KEY = new Uint8Array(0);
const ADMIN: KvRight = {
  who: "group:ops",
  denied: false,
  may: KV_MAY_ADMINISTER,
  start: NO_KEY,
  end: NO_KEY,
};

function right(who: string, may: number, start = "", end = "", denied = false): KvRight {
  return { who, denied, may, start: Buffer.from(start), end: Buffer.from(end) };
}

test("somebody can always administer: the first right makes an administrator, and the last one stays", () => {
  const access = new Access();
  assert.ok(access.isOpen);
  const read = right("user:ann", KV_MAY_READ, "a", "b");
  assert.is(access.change({ granted: [read], revoked: [] }).status, KvStatus.KV_INVALID);
  assert.ok(access.isOpen);
  assert.is(access.change({ granted: [ADMIN, read], revoked: [] }).status, KvStatus.KV_OK);
  for (const change of [
    { granted: [], revoked: [ADMIN] },
    { granted: [], revoked: [ADMIN, read] },
    { granted: [{ ...ADMIN, denied: true }], revoked: [] },
  ])
    assert.is(access.change(change).status, KvStatus.KV_INVALID);
  const heir = { ...ADMIN, who: "user:ann" };
  assert.is(access.change({ granted: [heir], revoked: [ADMIN] }).status, KvStatus.KV_OK);
  assert.equal([access.mayAdminister(new Set(["user:ann"])), access.version], [true, 2]);
  assert.not(access.mayAdminister(new Set(["group:ops"])));
});

test("who is denied to administer has nothing of what a group's right to it allows, but what else was granted", () => {
  const access = new Access([
    ADMIN,
    { ...ADMIN, who: "user:ann", denied: true },
    right("user:ann", KV_MAY_READ, "a", "b"),
  ]);
  const gap = (start: string, end: string, who: string): KeySpan | undefined =>
    access.gapIn(
      { start: Buffer.from(start), end: Buffer.from(end) },
      KV_MAY_READ,
      new Set([who, ADMIN.who]),
    );
  assert.ok(gap("b", "c", "user:ann") !== undefined);
  assert.is(gap("a", "b", "user:ann"), undefined);
  assert.is(gap("b", "c", "user:bob"), undefined);
});

test("rights add up, and what is taken back twice is gone once", () => {
  const access = new Access();
  const both = right("user:ann", KV_MAY_READ | KV_MAY_WRITE, "a", "b");
  access.change({ granted: [ADMIN, right("user:ann", KV_MAY_READ, "a", "b")], revoked: [] });
  access.change({ granted: [right("user:ann", KV_MAY_WRITE, "a", "b")], revoked: [] });
  assert.is(access.all.find(({ who }) => who === both.who)?.may, both.may);
  for (let i = 0; i < 2; i++)
    access.change({ granted: [], revoked: [right("user:ann", KV_MAY_READ, "a", "b")] });
  assert.is(access.all.find(({ who }) => who === both.who)?.may, KV_MAY_WRITE);
});

test("permissions are unchanged after a checkpoint", () => {
  const access = new Access();
  assert.not(access.takeChanged());
  access.change({ granted: [ADMIN, right("user:ann", KV_MAY_READ, "a", "b")], revoked: [] });
  assert.equal([access.takeChanged(), access.takeChanged()], [true, false]);
  const restored = new Access();
  restored.restore(access.save());
  assert.is(restored.version, 1);
  assert.is(Buffer.compare(restored.save(), access.save()), 0);
});

/** Keys of one or two letters, where spans with open ends are as likely as others. */
const key = fc.constantFrom("", "a", "aa", "ab", "b", "ba", "bb", "c");
const span = fc.record({ start: key, end: key });
const KEYS = ["a", "aa", "ab", "b", "ba", "bb", "c", "cc"];

const has = ({ start, end }: KeySpan, one: string): boolean =>
  Buffer.compare(Buffer.from(one), start) >= 0 &&
  (end.length === 0 || Buffer.compare(Buffer.from(one), end) < 0);

test("a span is allowed when each of its keys is, and no denial meets it", async () => {
  const rights = fc.array(
    fc.record({
      who: fc.constantFrom("user:ann", "group:dev", "user:bob"),
      denied: fc.boolean(),
      may: fc.constantFrom(KV_MAY_READ, KV_MAY_WRITE, KV_MAY_READ | KV_MAY_WRITE),
      span,
    }),
    { maxLength: 6 },
  );
  const names = new Set(["user:ann", "group:dev"]);
  await fc.assert(
    fc.property(rights, span, (wishes, asked) => {
      const all = wishes.map(({ who, denied, may, span: { start, end } }) =>
        right(who, may, start, end, denied),
      );
      const own = all.filter(({ who, may }) => names.has(who) && (may & KV_MAY_READ) !== 0);
      const target = { start: Buffer.from(asked.start), end: Buffer.from(asked.end) };
      const gap = new Access(all).gapIn(target, KV_MAY_READ, names);
      const keys = KEYS.filter((one) => has(target, one));
      const isEach = keys.every(
        (one) => own.some((r) => !r.denied && has(r, one)) && !own.some((r) => r.denied && has(r, one)),
      );
      // What it lets pass must be right; keys that are not among these may be the reason for a refusal.
      if (gap === undefined) assert.ok(isEach);
    }),
    { numRuns: 2_000 },
  );
});

test("grants that touch each other are like one; a gap between them is named", () => {
  const access = new Access([
    right("user:ann", KV_MAY_READ, "b", "c"),
    right("user:ann", KV_MAY_READ, "a", "b"),
  ]);
  const names = new Set(["user:ann"]);
  const at = (start: string, end: string): KeySpan | undefined =>
    access.gapIn({ start: Buffer.from(start), end: Buffer.from(end) }, KV_MAY_READ, names);
  assert.is(at("a", "c"), undefined);
  assert.is(at("ab", "bz"), undefined);
  assert.is(Buffer.from(at("a", "d")!.start).toString(), "c");
  assert.ok(at("a", ""), "an open end goes further than any grant but one of all keys");
  assert.ok(at("", "b"));
});

test.run();
