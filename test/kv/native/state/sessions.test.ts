/** Exactly once: a write that comes twice is applied once (dissertation §6.3; checklist 26). */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_SESSION_MIN_MS, KvStatus } from "../../../../src/kv/gen/kv.ts";
import { type Item, itemCodec } from "../../../../src/kv/native/state/section.ts";
import { Sections } from "../../../../src/kv/native/state/sections.ts";
import { APPLY, type Session, SessionTable } from "../../../../src/kv/native/state/sessions.ts";
import { retriedWriteResult, type WriteResult } from "../../../../src/kv/native/state/writes.ts";
import { decodeXdr, encodeXdr } from "../../../../src/xdr/index.ts";
import fc from "../../../support/fast-check.ts";
import { putDone, refused } from "../../../support/write-results.ts";

const IDLE_LIMIT_MS = 2 * KV_SESSION_MIN_MS;

/** A table with the write that goes with it: what is admitted is carried out, and remembered. */
class Bench {
  readonly table: SessionTable;
  private index = 0;
  revision = 0;

  constructor(sessions: number = 100) {
    this.table = new SessionTable(
      { value: 1 },
      {
        sessions,
        active: 1,
        archive: { pages: 1, pageBytes: 100 },
      },
    );
  }

  write(id: string, sequence: number, nowMs: number): WriteResult {
    this.index += 1;
    const admission = this.table.admit(id, sequence, nowMs);
    if (typeof admission === "number") return refused(admission);
    if (admission !== APPLY) return retriedWriteResult("put", admission);
    this.revision += 1;
    const last = { name: "put", result: putDone(this.revision, 0, 1) } as const;
    this.table.record(id, { sequence, lastUsedMs: nowMs, lastUsedIndex: this.index, last });
    return last.result;
  }

  /** As another server has it that begins with what a checkpoint holds. */
  restored(limit?: number): Bench {
    const copy = new Bench(limit);
    const items = contentOf(this.table).sort(([, a], [, b]) => a.lastUsedIndex - b.lastUsedIndex);
    for (const [id, item] of items) copy.table.restore(id, item);
    copy.index = this.index;
    copy.revision = this.revision;
    return copy;
  }
}

/** All sessions that the tests use. */
const IDS = ["a", "b", "c", "d", "e"];

function contentOf(table: SessionTable): [string, Item][] {
  return IDS.flatMap((id): [string, Item][] => {
    const session = table.save(id);
    return session === undefined ? [] : [[id, decodeXdr(itemCodec, encodeXdr(itemCodec, session))]];
  });
}

test("a session comes into being with its first write, sequence 1 (idl/kv.x)", () => {
  const bench = new Bench();
  assert.is(bench.write("a", 1, 0).status, KvStatus.KV_OK);
  assert.is(bench.table.size, 1);
});

test("a retry after a lost reply returns the first one's result, and is not applied", () => {
  const bench = new Bench();
  const first = bench.write("a", 1, 0);
  bench.write("b", 1, 1);
  assert.equal(bench.write("a", 1, 2), first);
  assert.is(bench.revision, 2);
});

test("the first one's result is remembered whatever it was", () => {
  const { table } = new Bench();
  const last = { name: "put", result: refused(KvStatus.KV_CONFLICT, 17) } as const;
  table.record("a", { sequence: 3, lastUsedMs: 0, lastUsedIndex: 1, last });
  assert.is(table.admit("a", 3, 5), last);
});

test("a lower sequence is answered KV_SEQUENCE_OLD", () => {
  const bench = new Bench();
  bench.write("a", 1, 0);
  bench.write("a", 2, 0);
  assert.equal(bench.write("a", 1, 0), refused(KvStatus.KV_SEQUENCE_OLD));
  assert.equal(bench.write("a", 0, 0), refused(KvStatus.KV_SEQUENCE_OLD));
  assert.is(bench.revision, 2);
});

test("sequences may leave numbers out: a client may give a write up", () => {
  const bench = new Bench();
  bench.write("a", 1, 0);
  assert.is(bench.write("a", 9, 0).status, KvStatus.KV_OK);
  assert.is(bench.write("a", 8, 0).status, KvStatus.KV_SEQUENCE_OLD);
});

test("an unknown session with a sequence above 1 is expired, and never applied", () => {
  const bench = new Bench();
  for (const sequence of [2, 3, 1_000_000, 0]) {
    assert.equal(bench.write("a", sequence, 0), refused(KvStatus.KV_SESSION_EXPIRED));
  }
  assert.is(bench.revision, 0);
  assert.is(bench.table.size, 0);
});

test("sessions expire by the time of the log alone, and at a write of whichever session", () => {
  const bench = new Bench();
  bench.write("a", 1, 0);
  bench.write("b", 1, IDLE_LIMIT_MS);
  assert.is(bench.table.size, 2, "not before its time is over");
  bench.write("c", 1, IDLE_LIMIT_MS + 1);
  assert.is(bench.table.get("a"), undefined);
  assert.is(bench.write("a", 2, IDLE_LIMIT_MS + 1).status, KvStatus.KV_SESSION_EXPIRED);
  assert.is(bench.table.size, 2);
});

test("a session that is used lives on; a retry is no use", () => {
  const bench = new Bench();
  bench.write("a", 1, 0);
  bench.write("b", 1, 0);
  bench.write("a", 2, IDLE_LIMIT_MS);
  bench.write("b", 1, IDLE_LIMIT_MS);
  bench.write("c", 1, IDLE_LIMIT_MS + 1);
  assert.ok(bench.table.get("a"));
  assert.is(bench.table.get("b"), undefined);
});

test("a full table lets the longest idle session go, but never within KV_SESSION_MIN_MS of its last write", () => {
  const bench = new Bench(3);
  bench.write("a", 1, 0);
  bench.write("b", 1, 1);
  bench.write("c", 1, 2);
  bench.write("a", 2, 3);
  assert.equal(bench.write("d", 1, KV_SESSION_MIN_MS), refused(KvStatus.KV_BUSY));
  assert.is(bench.table.size, 3);
  assert.is(bench.write("d", 1, KV_SESSION_MIN_MS + 1).status, KvStatus.KV_OK);
  assert.is(bench.table.get("b"), undefined, "it was idle longest");
  assert.is(bench.table.size, 3);
});

test("a new session that is turned away leaves nothing behind, and may come again", () => {
  const bench = new Bench(1);
  bench.write("a", 1, 0);
  assert.is(bench.write("b", 1, 1).status, KvStatus.KV_BUSY);
  assert.is(bench.table.get("b"), undefined);
  assert.is(bench.write("a", 2, 2).status, KvStatus.KV_OK, "known ones go on");
  assert.is(bench.write("b", 1, 2 + KV_SESSION_MIN_MS).status, KvStatus.KV_OK);
});

test("a checkpoint gets each session that changed since the last one, those that are gone too", () => {
  const bench = new Bench();
  bench.write("a", 1, 0);
  bench.write("b", 1, 1);
  assert.equal([...bench.table.takeChanged()].sort(), ["a", "b"]);
  assert.equal([...bench.table.takeChanged()], []);
  bench.write("c", 1, IDLE_LIMIT_MS + 1);
  const changed = bench.table.takeChanged();
  assert.equal([...changed].sort(), ["a", "c"]);
  assert.is(bench.table.get("a"), undefined);
});

test("a restored table has the same sessions in the same order of idleness", () => {
  const bench = new Bench(3);
  bench.write("a", 1, 5);
  bench.write("b", 1, 5);
  bench.write("c", 1, 5);
  bench.write("a", 2, 5);
  const copy = bench.restored(3);
  const later = 5 + KV_SESSION_MIN_MS;
  for (const table of [bench, copy]) {
    assert.is(table.write("d", 1, later).status, KvStatus.KV_OK);
    assert.is(table.table.get("b"), undefined);
    assert.is(table.write("e", 1, later).status, KvStatus.KV_OK);
    assert.is(table.table.get("c"), undefined);
    assert.ok(table.table.get("a"));
  }
});

test("two servers agree, one of them restored from a checkpoint at any point, whatever is written", async () => {
  const write = fc.record({
    id: fc.constantFrom(...IDS),
    sequence: fc.integer({ min: 0, max: 4 }),
    afterMs: fc.oneof(
      { weight: 4, arbitrary: fc.nat(1_000) },
      { weight: 1, arbitrary: fc.nat(IDLE_LIMIT_MS + 10) },
    ),
  });
  const writes = fc.array(write, { minLength: 1, maxLength: 60 });
  await fc.assert(
    fc.property(writes, fc.nat(60), fc.integer({ min: 1, max: 6 }), (all, restoreAt, limit) => {
      const one = new Bench(limit);
      let other = new Bench(limit);
      let nowMs = 0;
      all.forEach(({ id, sequence, afterMs }, at) => {
        nowMs += afterMs;
        assert.equal(other.write(id, sequence, nowMs), one.write(id, sequence, nowMs));
        if (at === restoreAt) other = other.restored(limit);
      });
      assert.equal(contentOf(other.table), contentOf(one.table));
    }),
    { numRuns: 300 },
  );
});

test("a session survives its codec, whatever its last write came to", async () => {
  const numbers = [fc.maxSafeNat(), fc.maxSafeNat(), fc.maxSafeNat()] as const;
  const put = fc.oneof(
    fc.tuple(...numbers).map(([revision, prev, version]) => putDone(revision, prev, version)),
    fc
      .tuple(fc.constantFrom(...REFUSALS), fc.maxSafeNat())
      .map(([status, revision]) => refused(status, revision)),
  );
  const property = fc.property(put, fc.tuple(...numbers), (result, [sequence, lastUsedMs, lastUsedIndex]) => {
    const session: Session = { sequence, lastUsedMs, lastUsedIndex, last: { name: "put", result } };
    const table = new SessionTable({ value: 1 });
    table.restore("a", decodeXdr(itemCodec, saved(session)));
    const copy = table.get("a")!;
    assert.equal({ ...copy, last: session.last }, session);
    assert.equal(retriedWriteResult("put", copy.last), result);
    assert.equal(saved(copy), saved(session));
  });
  await fc.assert(property);
});

function saved(session: Session): Uint8Array {
  const table = new SessionTable({ value: 1 });
  table.record("a", session);
  return encodeXdr(itemCodec, table.save("a")!);
}

test("a session whose id begins like that of another item is saved and restored as a session", () => {
  const ids = ["archive ", "level\0\0\0", "upkeep..", "access..", "leases, "];
  const before = new Sections();
  const last = { name: "put", result: putDone(1, 0, 1) } as const;
  for (const [at, id] of ids.entries())
    before.sessions.record(id, { sequence: 7, lastUsedMs: 0, lastUsedIndex: at, last });
  const after = new Sections();
  after.restore(before.takeChanges().map(({ id, state }) => [String(id), decodeXdr(itemCodec, state!)]));
  for (const id of ids) assert.ok(after.sessions.remembers(id, 7), id);
});

const REFUSALS = Object.values(KvStatus).filter((status) => status !== KvStatus.KV_OK);

/** What released servers have on their disks: their successors must read it, and they what their successors send them. */
test("the state of a session is seven XDR items: sequence, time, index, status, revision, prev_revision, key_version", () => {
  const last = { name: "put", result: putDone(6, 5, 2) } as const;
  const state = saved({ sequence: 1, lastUsedMs: 2, lastUsedIndex: 3, last });
  const hypers = (...values: number[]): string =>
    values.map((one) => one.toString(16).padStart(16, "0")).join("");
  assert.is(Buffer.from(state).toString("hex"), `${hypers(1, 2, 3)}00000000${hypers(6, 5, 2)}`);
});

test("finding a session by its bytes never finds another one, nor one that is forgotten", async () => {
  // Few values in the bytes that choose among the recent places, so that ids meet there.
  const byte = fc.constantFrom(0, 1, 0x80);
  const write = fc.tuple(
    byte,
    byte,
    byte,
    fc.integer({ min: 1, max: 4 }),
    fc.constantFrom(0, 0, 1, IDLE_LIMIT_MS / 2),
  );
  await fc.assert(
    fc.property(fc.array(write, { minLength: 30, maxLength: 100 }), (writes) => {
      const [byBytes, byText] = [new Bench(6), new Bench(6)];
      let nowMs = 0;
      for (const [a, b, c, sequence, laterMs] of writes) {
        nowMs += laterMs;
        const bytes = Buffer.of(a, 0, 0, b, c, 0, 0, b);
        const id = byBytes.table.idOf(bytes);
        assert.is(id, bytes.toString("latin1"));
        assert.equal(byBytes.write(id, sequence, nowMs), byText.write(id, sequence, nowMs));
      }
    }),
  );
});

test.run();
