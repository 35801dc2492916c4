/** From level 2 on (`src/kv/protocol/feature-level.ts`): what is remembered of idle sessions needs little memory, and there can be millions. */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_SESSION_MIN_MS, KvStatus } from "../../../../src/kv/gen/kv.ts";
import { itemCodec } from "../../../../src/kv/native/state/section.ts";
import { Sections } from "../../../../src/kv/native/state/sections.ts";
import { APPLY, type SessionLimits, type SessionTable } from "../../../../src/kv/native/state/sessions.ts";
import { retriedWriteResult, type WriteResult } from "../../../../src/kv/native/state/writes.ts";
import { pack, packedBytesMax, packedEnd, unpack } from "../../../../src/kv/native/state/zero-packing.ts";
import { ARCHIVE_LEVEL } from "../../../../src/kv/protocol/feature-level.ts";
import { decodeXdr, encodeXdr } from "../../../../src/xdr/index.ts";
import fc from "../../../support/fast-check.ts";
import { putDone, refused } from "../../../support/write-results.ts";

const SMALL: SessionLimits = { sessions: 5, active: 2, archive: { pages: 3, pageBytes: 80 } };
const IDLE_LIMIT_MS = 2 * KV_SESSION_MIN_MS;

/** A table with the writes that go with it, and a disk that gets what changed. */
class Bench {
  private sections: Sections;
  readonly disk = new Map<string, Uint8Array>();
  private index = 0;
  revision = 0;

  constructor(limits?: SessionLimits) {
    this.sections = new Sections(limits);
    this.sections.featureLevel.raise(ARCHIVE_LEVEL);
  }

  get table(): SessionTable {
    return this.sections.sessions;
  }

  write(id: string, sequence: number, nowMs: number): WriteResult {
    this.index += 1;
    const admission = this.table.admit(id, sequence, nowMs);
    if (typeof admission === "number") return refused(admission);
    if (admission !== APPLY) return retriedWriteResult("put", admission);
    this.revision += 1;
    const last = { name: "put", result: putDone(this.revision, this.revision % 3, 1) } as const;
    this.table.record(id, { sequence, lastUsedMs: nowMs, lastUsedIndex: this.index, last });
    return last.result;
  }

  checkpoint(): void {
    for (const id of this.table.takeChanged()) {
      const session = this.table.save(id);
      if (session === undefined) this.disk.delete(id);
      else this.disk.set(id, encodeXdr(itemCodec, session));
    }
  }

  /** Goes on with what the disk holds. */
  restart(): void {
    this.checkpoint();
    const items = [...this.disk].map(
      ([id, state]) => [id, decodeXdr(itemCodec, state, { views: true })] as const,
    );
    this.sections = this.sections.successor();
    this.sections.featureLevel.raise(ARCHIVE_LEVEL);
    this.sections.restore(items.reverse());
  }
}

/** What a table without limits would say, which forgets nothing. */
class Model {
  private readonly sessions = new Map<string, { sequence: number; result: WriteResult; usedMs: number }>();

  isRecent(id: string, nowMs: number): boolean {
    return nowMs - (this.sessions.get(id)?.usedMs ?? Number.NEGATIVE_INFINITY) <= KV_SESSION_MIN_MS;
  }

  /** What must come of a write in a session that was used a moment ago; undefined: it must be carried out. */
  expected(id: string, sequence: number): WriteResult | undefined {
    const known = this.sessions.get(id)!;
    if (sequence > known.sequence) return undefined;
    return sequence === known.sequence ? known.result : refused(KvStatus.KV_SEQUENCE_OLD);
  }

  carriedOut(id: string, sequence: number, result: WriteResult, usedMs: number): void {
    this.sessions.set(id, { sequence, result, usedMs });
  }
}

const IDS = Array.from({ length: 9 }, (_, at) => `session${at}`);
const step = fc.record({
  id: fc.constantFrom(...IDS),
  sequence: fc.integer({ min: 1, max: 4 }),
  afterMs: fc.oneof(
    { weight: 6, arbitrary: fc.nat(1_000) },
    { weight: 2, arbitrary: fc.nat(KV_SESSION_MIN_MS) },
    { weight: 1, arbitrary: fc.nat(IDLE_LIMIT_MS + 10) },
  ),
  checkpoints: fc.boolean(),
  restarts: fc.boolean(),
});

test("each write is carried out once for KV_SESSION_MIN_MS after the last one of its session, and all servers agree", async () => {
  const property = fc.property(fc.array(step, { maxLength: 120 }), (steps) => {
    const one = new Bench(SMALL);
    const other = new Bench(SMALL);
    const model = new Model();
    let nowMs = 0;
    for (const { id, sequence, afterMs, checkpoints, restarts } of steps) {
      nowMs += afterMs;
      const isRecent = model.isRecent(id, nowMs);
      const expected = isRecent ? model.expected(id, sequence) : undefined;
      const before = one.revision;
      const result = one.write(id, sequence, nowMs);
      assert.equal(other.write(id, sequence, nowMs), result);
      assert.is(other.table.size, one.table.size);
      if (expected !== undefined) assert.equal(result, expected);
      else {
        if (isRecent) assert.is(one.revision, before + 1);
        if (one.revision > before) model.carriedOut(id, sequence, result, nowMs);
      }
      if (checkpoints) other.checkpoint();
      if (restarts) other.restart();
    }
  });
  await fc.assert(property, { numRuns: 600 });
});

test("a session for each write: a hundred thousand in a moment are remembered, with 30 bytes for each", () => {
  const bench = new Bench();
  const count = 100_000;
  const idOf = (at: number): string =>
    Buffer.from((at * 0x9e37_79b1).toString(16).padStart(16, "0").slice(-16), "hex").toString("latin1");
  const first = bench.write(idOf(0), 1, 0);
  for (let at = 1; at < count; at++) assert.is(bench.write(idOf(at), 1, at >> 6).status, KvStatus.KV_OK);
  assert.is(bench.table.size, count);
  assert.equal(bench.write(idOf(0), 1, count >> 6), first);
  bench.checkpoint();
  const pages = [...bench.disk].filter(([id]) => id.startsWith("archive "));
  const bytes = pages.reduce((sum, [, { length }]) => sum + length, 0);
  assert.ok(bytes < 30 * count, `${bytes} bytes`);
  assert.ok(bench.disk.size < 10_000, `${bench.disk.size} items in a checkpoint`);
});

test("an archive that is full turns new sessions away, and makes room as soon as it may", () => {
  const bench = new Bench(SMALL);
  let count = 0;
  while (bench.write(`one-${count}`.padEnd(8), 1, 0).status === KvStatus.KV_OK) count += 1;
  assert.is(bench.table.isFull(0), true);
  assert.is(bench.write("one-0   ", 2, 0).status, KvStatus.KV_OK, "known ones go on");
  assert.is(bench.write("newcomer", 1, KV_SESSION_MIN_MS - 1).status, KvStatus.KV_BUSY);
  assert.is(bench.write("newcomer", 1, KV_SESSION_MIN_MS).status, KvStatus.KV_OK);
});

test("a table of level 1 is limited, and fills the archive step by step from level 2", () => {
  const { sessions: table, featureLevel } = new Sections(SMALL);
  const last = { name: "put", result: putDone(1, 0, 1) } as const;
  const use = (id: string, index: number): void => {
    assert.is(table.admit(id, 1, 0), APPLY);
    table.record(id, { sequence: 1, lastUsedMs: 0, lastUsedIndex: index, last });
  };
  use("session1", 1);
  use("session2", 2);
  for (let at = 3; at <= 5; at++) use(`session${at}`, at);
  assert.is(table.admit("session6", 1, 0), KvStatus.KV_BUSY);
  featureLevel.raise(ARCHIVE_LEVEL);
  use("session6", 6);
  assert.is(table.size, 6);
  assert.equal(retriedWriteResult("put", table.admit("session1", 1, 0) as Uint8Array), last.result);
});

test("packed bytes come back as they were", async () => {
  const byte = fc.oneof(fc.constant(0), fc.integer({ min: 0, max: 255 }));
  const property = fc.property(fc.array(byte, { maxLength: 40 }), fc.nat(5), (values, at) => {
    const bytes = Uint8Array.from(values);
    const packed = new Uint8Array(at + packedBytesMax(bytes.length));
    const end = pack(bytes, packed, at);
    assert.equal(unpack(packed, at, bytes.length), bytes);
    assert.is(packedEnd(packed, at, bytes.length), end);
  });
  await fc.assert(property);
});

test("a restart makes no copy of the archive's pages, and the newest page is then filled as before", () => {
  const limits = { ...SMALL, archive: { pages: 10, pageBytes: 200 } };
  const restarted = new Bench(limits);
  const running = new Bench(limits);
  for (const bench of [restarted, running]) for (const id of IDS.slice(0, 4)) bench.write(id, 1, 0);
  restarted.restart();
  assert.is(restarted.table.save("archive 1")?.content.buffer, restarted.disk.get("archive 1")!.buffer);

  for (const bench of [restarted, running]) {
    for (const id of IDS.slice(4)) bench.write(id, 1, 0);
    bench.checkpoint();
  }
  assert.equal(restarted.disk.get("archive 1"), running.disk.get("archive 1"));
});

test.run();
