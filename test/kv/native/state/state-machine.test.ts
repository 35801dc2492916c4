/** What the replicated log means: the same on every server, whatever its clock and configuration. */

import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  KV_CHANGE_ACCESS,
  KV_CHANGE_SETTINGS,
  KV_DELETE,
  KV_MAY_ADMINISTER,
  KV_PUT,
  KV_QUOTA_BYTES,
  type KvCondition,
  KvStatus,
  KvWhen,
  kvChangeAccessArgsCodec,
  kvChangeSettingsArgsCodec,
  kvDeleteArgsCodec,
  kvPutArgsCodec,
} from "../../../../src/kv/gen/kv.ts";
import { encodeCommand, stampCommand } from "../../../../src/kv/native/state/command.ts";
import { openStateMachine } from "../../../../src/kv/native/state/open-state-machine.ts";
import { itemCodec } from "../../../../src/kv/native/state/section.ts";
import type { StateMachine } from "../../../../src/kv/native/state/state-machine.ts";
import type { WriteResult } from "../../../../src/kv/native/state/writes.ts";
import { type Entry, EntryKind } from "../../../../src/raft/index.ts";
import { encodeXdr } from "../../../../src/xdr/index.ts";
import { applyEntry } from "../../../support/entries.ts";
import fc from "../../../support/fast-check.ts";
import { MemoryRecordStore } from "../../../support/memory-record-store.ts";
import { deleteDone, putDone, refused } from "../../../support/write-results.ts";

interface Write {
  readonly key: string;
  /** null: a delete. */
  readonly value: string | null;
  readonly ifRevision?: number | undefined;
  /** Default: none. */
  readonly session?: string | undefined;
  readonly sequence?: number | undefined;
  readonly atMs?: number | undefined;
}

function entryOf(index: number, write: Write | null): Entry {
  if (write === null) return { index, term: 1, kind: EntryKind.NOOP, data: new Uint8Array(0) };
  const { key, value, ifRevision, session = "", sequence = 0, atMs = index } = write;
  const condition: KvCondition =
    ifRevision === undefined
      ? { when: KvWhen.KV_ALWAYS }
      : { when: KvWhen.KV_IF_REVISION, modRevision: ifRevision };
  const args = { session: Buffer.from(session.padEnd(8, "\0")), sequence, key: Buffer.from(key), condition };
  const command =
    value === null
      ? encodeCommand(KV_DELETE, encodeXdr(kvDeleteArgsCodec, args))
      : encodeCommand(KV_PUT, encodeXdr(kvPutArgsCodec, { ...args, value: Buffer.from(value) }));
  stampCommand(command, atMs);
  return { index, term: 1, kind: EntryKind.COMMAND, data: command };
}

class Bench {
  readonly machine: StateMachine = openStateMachine(new MemoryRecordStore());

  apply(write: Write | null): WriteResult | null {
    return applyEntry(this.machine, entryOf(this.machine.appliedIndex + 1, write));
  }

  put(key: string, value: string, rest: Partial<Write> = {}): WriteResult {
    return this.apply({ key, value, ...rest })!;
  }

  delete(key: string, rest: Partial<Write> = {}): WriteResult {
    return this.apply({ key, value: null, ...rest })!;
  }
}

test("each write that changes something makes the next revision (checklist, invariants)", () => {
  const bench = new Bench();
  assert.equal(bench.put("a", "1"), putDone(1, 0, 1));
  assert.equal(bench.put("b", "1"), putDone(2, 0, 1));
  assert.equal(bench.put("a", "2"), putDone(3, 1, 2));
  assert.equal(bench.delete("a"), deleteDone(4, 3));
  assert.equal(bench.put("a", "3"), putDone(5, 0, 1), "a new key with an old name");
});

test("what changes nothing makes no revision", () => {
  const bench = new Bench();
  bench.put("a", "1");
  assert.equal(bench.delete("zz"), refused(KvStatus.KV_NOT_FOUND));
  assert.equal(bench.put("a", "2", { ifRevision: 7 }), refused(KvStatus.KV_CONFLICT, 1));
  assert.equal(bench.delete("a", { ifRevision: 0 }), refused(KvStatus.KV_CONFLICT, 1));
  assert.is(bench.apply(null), null);
  assert.is(bench.machine.revision, 1);
  assert.is(bench.machine.appliedIndex, 5);
});

test("a condition: only as long as the key is what the client saw; 0: only if there is none", () => {
  const bench = new Bench();
  assert.equal(bench.put("a", "1", { ifRevision: 0 }), putDone(1, 0, 1));
  assert.equal(bench.put("a", "2", { ifRevision: 0 }), refused(KvStatus.KV_CONFLICT, 1));
  assert.equal(bench.put("a", "2", { ifRevision: 1 }), putDone(2, 1, 2));
  assert.equal(bench.delete("a", { ifRevision: 1 }), refused(KvStatus.KV_CONFLICT, 2));
  assert.equal(bench.delete("a", { ifRevision: 2 }), deleteDone(3, 2));
  assert.equal(bench.delete("a", { ifRevision: 2 }), refused(KvStatus.KV_CONFLICT, 0));
  assert.equal(bench.delete("a", { ifRevision: 0 }), refused(KvStatus.KV_NOT_FOUND));
});

test("a session's write is applied once, however often it is in the log", () => {
  const bench = new Bench();
  const write = { session: "me", sequence: 1 };
  const first = bench.put("a", "1", write);
  bench.put("a", "other");
  assert.equal(bench.put("a", "1", write), first);
  assert.is(bench.machine.revision, 2);
});

test("what a session remembers is the first result, also a refusal that would not come any more", () => {
  const bench = new Bench();
  const conflict = bench.put("a", "1", { session: "me", sequence: 1, ifRevision: 1 });
  assert.equal(conflict, refused(KvStatus.KV_CONFLICT, 0));
  bench.put("a", "x");
  assert.equal(bench.put("a", "1", { session: "me", sequence: 1, ifRevision: 1 }), conflict);
});

test("with the sequence of another write a client gets what that came to, also from a server that was started again", async () => {
  const records = new MemoryRecordStore();
  const machine = openStateMachine(records);
  const once = { session: "me", sequence: 1, key: "a" };
  applyEntry(machine, entryOf(1, { ...once, value: "1" }));
  applyEntry(machine, entryOf(2, { ...once, session: "you", value: null }));
  for (const one of [machine, await reopened(machine, records)]) {
    assert.equal(applyEntry(one, entryOf(3, { ...once, value: null })), putDone(1, 0, 1));
    assert.equal(applyEntry(one, entryOf(4, { ...once, session: "you", value: "2" })), putDone(2, 1, 0));
    assert.is(one.revision, 2);
  }
});

test("a change of settings that comes again is done; with the sequence of another write it is refused, and the other way round", async () => {
  const change = (index: number, session: string, limit: number): Entry => {
    const changes = [{ name: KV_QUOTA_BYTES, limit }];
    const args = { session: Buffer.from(session.padEnd(8, "\0")), sequence: 1, changes };
    const data = encodeCommand(KV_CHANGE_SETTINGS, encodeXdr(kvChangeSettingsArgsCodec, args));
    return { index, term: 1, kind: EntryKind.COMMAND, data };
  };
  const put = { sequence: 1, key: "a", value: "1" };
  const records = new MemoryRecordStore();
  const machine = openStateMachine(records);
  applyEntry(machine, change(1, "me", 1 << 20));
  applyEntry(machine, entryOf(2, { ...put, session: "you" }));
  for (const one of [machine, await reopened(machine, records)]) {
    const others = [
      change(4, "me", 2 << 20),
      change(5, "you", 1 << 20),
      entryOf(6, { ...put, session: "me" }),
    ];
    assert.equal(applyEntry(one, change(3, "me", 1 << 20)), { status: KvStatus.KV_OK });
    for (const other of others) assert.is(applyEntry(one, other)?.status, KvStatus.KV_INVALID);
  }
});

test("without a session a write is applied as often as it is in the log (idl/kv.x)", () => {
  const bench = new Bench();
  bench.put("a", "1");
  assert.equal(bench.put("a", "1"), putDone(2, 1, 2));
  assert.is(bench.machine.sessions.size, 0);
});

test("the time of the log never goes back, whatever a new leader has heard of it", () => {
  const bench = new Bench();
  bench.put("a", "1", { atMs: 5_000, session: "me", sequence: 1 });
  bench.put("a", "2", { atMs: 3_000, session: "you", sequence: 1 });
  bench.apply(null);
  assert.is(bench.machine.logTimeMs, 5_000);
  assert.is(bench.machine.sessions.get("you\0\0\0\0\0")?.lastUsedMs, 5_000);
});

test("an entry that is no command is not applied, nor counted", () => {
  const bench = new Bench();
  bench.put("a", "1");
  const bad: Entry = { index: 2, term: 1, kind: EntryKind.COMMAND, data: Uint8Array.of(1) };
  assert.throws(() => applyEntry(bench.machine, bad), /command/);
  assert.is(bench.machine.appliedIndex, 1);
});

const write: fc.Arbitrary<Write | null> = fc.option(
  fc.record({
    key: fc.constantFrom("a", "b", "c"),
    value: fc.option(fc.constantFrom("1", "2", "3"), { freq: 3 }),
    ifRevision: fc.option(fc.nat(6), { freq: 1, nil: undefined }),
    session: fc.constantFrom("", "me", "you"),
    sequence: fc.integer({ min: 1, max: 5 }),
    atMs: fc.nat(2_000_000),
  }),
  { freq: 20 },
);

test("two servers agree, one of them opened from a checkpoint in the middle, whatever is in the log", async () => {
  const property = fc.property(fc.array(write, { maxLength: 50 }), fc.nat(50), async (writes, at) => {
    const through = new Bench();
    const records = new MemoryRecordStore();
    let other = openStateMachine(records);
    for (const [i, one] of writes.entries()) {
      if (i === at) other = await reopened(other, records);
      const entry = entryOf(i + 1, one);
      assert.equal(applyEntry(other, entry), applyEntry(through.machine, entry));
      assert.is(other.store.hash, through.machine.store.hash);
    }
    assert.equal(stateOf(other), stateOf(through.machine));
  });
  await fc.assert(property, { numRuns: 200 });
});

/** As a server has it that was started again after a checkpoint. */
async function reopened(machine: StateMachine, records: MemoryRecordStore): Promise<StateMachine> {
  const { appliedIndex, appliedTerm, logTimeMs } = machine;
  const changes = machine.sections.takeChanges();
  await machine.store.checkpoint({ logId: 3, appliedIndex, appliedTerm, logTimeMs }, changes);
  return openStateMachine(records);
}

function stateOf({ appliedIndex, logTimeMs, revision, store, sessions }: StateMachine): unknown {
  const known = ["me\0\0\0\0\0\0", "you\0\0\0\0\0"].map((id) => {
    const session = sessions.save(id);
    return session === undefined ? null : encodeXdr(itemCodec, session);
  });
  return { appliedIndex, logTimeMs, revision, hash: store.hash, keys: store.keyCount, known };
}

test("a write whose caller had the rights of before is not applied; its client makes the call again", () => {
  const { machine } = new Bench();
  const apply = (
    procedure: typeof KV_PUT | typeof KV_CHANGE_ACCESS,
    args: Uint8Array,
    rights: number,
  ): unknown => {
    const data = encodeCommand(procedure, args, rights);
    stampCommand(data, 1);
    return applyEntry(machine, { index: machine.appliedIndex + 1, term: 1, kind: EntryKind.COMMAND, data })
      ?.status;
  };
  const nobody = { session: new Uint8Array(8), sequence: 0, condition: { when: KvWhen.KV_ALWAYS } } as const;
  const put = encodeXdr(kvPutArgsCodec, { ...nobody, key: Buffer.from("k"), value: Buffer.from("v") });
  const NO_KEY = new Uint8Array(0);
  const admin = { who: "user:ann", denied: false, may: KV_MAY_ADMINISTER, start: NO_KEY, end: NO_KEY };
  const grant = encodeXdr(kvChangeAccessArgsCodec, { granted: [admin], revoked: [] });
  assert.is(apply(KV_PUT, put, 0), KvStatus.KV_OK);
  assert.is(apply(KV_CHANGE_ACCESS, grant, 0), KvStatus.KV_OK);
  assert.is(apply(KV_PUT, put, 0), KvStatus.KV_UNAVAILABLE);
  assert.is(machine.revision, 1);
  assert.is(apply(KV_PUT, put, 1), KvStatus.KV_OK);
  assert.is(apply(KV_CHANGE_ACCESS, grant, 0), KvStatus.KV_UNAVAILABLE, "nor are rights changed so");
});

test.run();
