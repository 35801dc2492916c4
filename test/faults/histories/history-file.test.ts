/** Histories as JSON lines, and how they are taken down. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { HistoryEvent } from "../../support/histories/event.ts";
import {
  HistoryFormatError,
  historyFromLines,
  historyToLines,
  requireWellFormed,
} from "../../support/histories/history-file.ts";
import { logicalWrites } from "../../support/histories/logical-writes.ts";
import { HistoryRecorder, shortValue } from "../../support/histories/recorder.ts";
import { BROKEN_HISTORIES } from "./broken-histories.ts";
import { get, nothing, ok, put, UNKNOWN } from "./events.ts";
import { randomHistory } from "./random-history.ts";
import { SOUND_HISTORIES } from "./sound-histories.ts";

test("a history comes back from its lines as it was", () => {
  const histories = [...BROKEN_HISTORIES, ...SOUND_HISTORIES].map(({ events }) => events);
  for (let seed = 0; seed < 50; seed++) {
    histories.push(randomHistory({ seed, processes: 5, keys: 3, operations: 100 }));
  }
  for (const events of histories) assert.equal(historyFromLines(historyToLines(events)), events);
});

test("an event is one line, and empty lines do not count", () => {
  const lines = historyToLines([
    put(1, [0, 10], "a", "1", ok(1)),
    get(2, [11, null], "a", { kind: "failed" }),
  ]);
  assert.is(
    lines,
    '{"process":1,"call":0,"return":10,"op":"put","key":"a","value":"1","outcome":{"kind":"ok","revision":1,"prevRevision":0,"keyVersion":1}}\n' +
      '{"process":2,"call":11,"return":null,"op":"get","key":"a","consistency":"linearizable","outcome":{"kind":"failed"}}\n',
  );
  assert.is(historyFromLines(`\n${lines}\n`).length, 2);
});

const GOOD = JSON.parse(historyToLines([put(1, [0, 10], "a", "1", ok(1))]));
const READ = JSON.parse(historyToLines([get(1, [0, 10], "a", nothing())]));

for (const [problem, line] of [
  ["Unexpected token", "no JSON"],
  ["the line is no object", "7"],
  ["process is no number", JSON.stringify({ ...GOOD, process: "1" })],
  ["process is no whole number", JSON.stringify({ ...GOOD, process: 1.5 })],
  ["call is no number", JSON.stringify({ ...GOOD, call: null })],
  ['op: "post" is none of put, delete, get, range', JSON.stringify({ ...GOOD, op: "post" })],
  ["key is no text", JSON.stringify({ ...GOOD, key: 1 })],
  ["session and sequence belong together", JSON.stringify({ ...GOOD, session: "s" })],
  [
    'outcome: "fine" is nothing that becomes of a write',
    JSON.stringify({ ...GOOD, outcome: { kind: "fine" } }),
  ],
  ["revision is no number", JSON.stringify({ ...GOOD, outcome: { kind: "ok" } })],
  ["consistency: neither linearizable nor serializable", JSON.stringify({ ...READ, consistency: "some" })],
  [
    'outcome: "unknown" is nothing that becomes of a read',
    JSON.stringify({ ...READ, outcome: { kind: "unknown" } }),
  ],
  ["a pair is no object", JSON.stringify({ ...READ, outcome: { kind: "ok" } })],
  [
    "outcome: no pairs, or no more",
    JSON.stringify({ ...READ, op: "range", start: "", end: "", outcome: { kind: "ok" } }),
  ],
] as const) {
  test(`a line that is no event is refused: ${problem}`, () => {
    const text = `${JSON.stringify(GOOD)}\n${line}\n`;
    const error = errorOf(() => historyFromLines(text));
    assert.instance(error, HistoryFormatError);
    assert.ok(error.message.startsWith(`line 2 of the history: ${problem}`), error.message);
  });
}

test("a process that begins before it has ended, an end before the beginning, and an answer without an end are refused", () => {
  const overlap = [put(1, [0, 10], "a", "1", ok(1)), get(1, [9, 20], "a", nothing())];
  const afterNever = [put(1, [0, null], "a", "1", UNKNOWN), get(1, [9, 20], "a", nothing())];
  for (const events of [overlap, afterNever]) {
    assert.throws(() => requireWellFormed(events), /line 2 .*: process 1 has not ended the one before/);
  }
  assert.throws(
    () => requireWellFormed([put(1, [5, 4], "a", "1", ok(1))]),
    /it returned before it was called/,
  );
  assert.throws(
    () => requireWellFormed([put(1, [5, null], "a", "1", ok(1))]),
    /it never returned, and yet is "ok"/,
  );
});

test("two different writes with one session and sequence are a mistake of the client, not of the store", () => {
  const one = { session: "s", sequence: 1 };
  const events = [put(1, [0, 10], "a", "1", ok(1), one), put(1, [11, 20], "a", "2", ok(2, 1, 2), one)];
  assert.throws(() => logicalWrites(events), /#0 and #1 are different writes of one session and sequence/);
});

test("the recorder takes down calls and returns; what has not ended is unknown, or failed", () => {
  let nowMs = 0;
  const recorder = new HistoryRecorder(() => nowMs++);
  const endPut = recorder.beginWrite(1, { op: "put", key: "a", value: "1" });
  recorder.beginWrite(2, { op: "delete", key: "a", ifRevision: 7 });
  recorder.beginGet(3, { op: "get", key: "a", consistency: "serializable" });
  endPut(ok(1));
  const events: HistoryEvent[] = [
    put(1, [0, 3], "a", "1", ok(1)),
    { process: 2, call: 1, return: null, op: "delete", key: "a", ifRevision: 7, outcome: UNKNOWN },
    get(3, [2, null], "a", { kind: "failed" }, { consistency: "serializable" }),
  ];
  assert.equal(recorder.events(), events);
  assert.is(recorder.size, 3);
});

test("long values are kept short, and still differ", () => {
  assert.is(shortValue("a short one"), "a short one");
  const long = "x".repeat(100_000);
  assert.match(shortValue(long), /^x{24}… 100000 bytes, [0-9a-f]{16}$/);
  assert.is(shortValue(Buffer.from(long)), shortValue(long));
  assert.is.not(shortValue(long), shortValue(`${long.slice(1)}y`));
});

function errorOf(action: () => unknown): Error {
  try {
    action();
  } catch (error) {
    return error as Error;
  }
  throw new Error("nothing was thrown");
}

test.run();
