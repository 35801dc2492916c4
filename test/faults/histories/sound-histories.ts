import type { HistoryEvent } from "../../support/histories/event.ts";
import {
  conflict,
  del,
  FUTURE,
  get,
  gone,
  NOT_FOUND,
  nothing,
  ok,
  pair,
  pairs,
  put,
  REFUSED,
  range,
  SERIALIZABLE,
  saw,
  UNKNOWN,
} from "./events.ts";

export interface SoundHistory {
  /** What a checker may be tempted to take for wrong. */
  readonly name: string;
  readonly events: readonly HistoryEvent[];
}

function sound(name: string, ...events: readonly HistoryEvent[]): SoundHistory {
  return { name, events };
}

const A1 = put(1, [0, 10], "a", "1", ok(1));
const SEEN_A2 = { version: 2, create: 1 };

const OVERLAPS: readonly SoundHistory[] = [
  sound("nothing happened"),
  sound(
    "writes that overlap and take effect in the order of their returns turned round",
    put(1, [0, 20], "a", "1", ok(2, 1, 2)),
    put(2, [5, 10], "a", "2", ok(1)),
  ),
  sound(
    "a write that overlaps three others, and comes between the first and the second",
    put(1, [0, 100], "a", "x", ok(2, 1, 2)),
    put(2, [10, 20], "a", "1", ok(1)),
    put(2, [30, 40], "a", "2", ok(3, 2, 3)),
    put(2, [50, 60], "a", "3", ok(4, 3, 4)),
  ),
  sound(
    "a read that overlaps a write and sees it",
    put(1, [0, 20], "a", "1", ok(1)),
    get(2, [5, 10], "a", saw("1", 1, { in: 1 })),
  ),
  sound(
    "a read that overlaps a write and does not see it",
    put(1, [0, 20], "a", "1", ok(1)),
    get(2, [5, 10], "a", nothing(0)),
  ),
  sound(
    "reads that overlap a write, the later one seeing it",
    A1,
    put(1, [20, 60], "a", "2", ok(2, 1, 2)),
    get(2, [30, 35], "a", saw("1", 1, { in: 1 })),
    get(3, [36, 40], "a", saw("2", 2, SEEN_A2)),
  ),
  sound(
    "reads that overlap each other and see two states turned round",
    A1,
    put(1, [20, 60], "a", "2", ok(2, 1, 2)),
    get(2, [30, 40], "a", saw("2", 2, SEEN_A2)),
    get(3, [35, 45], "a", saw("1", 1)),
  ),
  sound(
    "a call at the very moment of a return: they overlap",
    put(1, [0, 10], "a", "1", ok(1)),
    get(2, [10, 20], "a", nothing(0)),
  ),
  sound(
    "writes to two keys that overlap, in the order of neither calls nor returns",
    put(1, [0, 20], "a", "1", ok(2)),
    put(2, [5, 25], "b", "1", ok(3)),
    put(3, [6, 22], "c", "1", ok(1)),
  ),
  sound(
    "reads of two keys that see two writes in opposite orders of call, while both are under way",
    put(1, [0, 50], "a", "1", ok(2)),
    put(2, [0, 50], "b", "1", ok(1)),
    get(3, [10, 15], "b", saw("1", 1, { in: 1 })),
    get(3, [16, 20], "a", nothing(1)),
    get(3, [21, 25], "a", saw("1", 2, { in: 2 })),
  ),
];

const UNKNOWNS: readonly SoundHistory[] = [
  sound(
    "a write of unknown outcome that never took effect",
    A1,
    put(2, [11, 20], "a", "2", UNKNOWN),
    get(3, [30, 40], "a", saw("1", 1, { in: 1 })),
  ),
  sound(
    "a write that never returned, and was seen",
    put(1, [0, null], "a", "1", UNKNOWN),
    get(2, [5, 10], "a", saw("1", 1, { in: 1 })),
  ),
  sound(
    "a write of unknown outcome that took effect long after it was given up",
    A1,
    put(2, [11, 20], "a", "2", UNKNOWN),
    get(3, [30, 40], "a", saw("1", 1, { in: 1 })),
    put(1, [50, 60], "b", "1", ok(2)),
    get(3, [70, 80], "a", saw("1", 1, { in: 2 })),
    get(3, [90, 95], "a", saw("2", 3, { in: 3, version: 2, create: 1 })),
  ),
  sound(
    "a write of unknown outcome that only shows in the revision of another key",
    A1,
    put(2, [11, 20], "a", "2", UNKNOWN),
    put(1, [50, 60], "b", "1", ok(3)),
  ),
  sound(
    "a write of unknown outcome that only shows in what the next one replaced",
    A1,
    put(2, [11, 20], "a", "2", UNKNOWN),
    put(1, [50, 60], "a", "3", ok(3, 2, 3)),
  ),
  sound(
    "two writes of unknown outcome, of which one shows in a version",
    A1,
    put(2, [11, 20], "a", "2", UNKNOWN),
    put(3, [11, 20], "a", "3", UNKNOWN),
    put(1, [50, 60], "a", "4", ok(3, 2, 3)),
  ),
  sound(
    "two writes of unknown outcome, and the younger one took effect first",
    A1,
    put(2, [11, 20], "a", "2", UNKNOWN),
    put(2, [21, 30], "a", "3", UNKNOWN),
    get(3, [31, 40], "a", saw("3", 2, SEEN_A2)),
    get(3, [41, 50], "a", saw("2", 3, { version: 3, create: 1 })),
  ),
  sound(
    "writes of unknown outcome with the same value, each seen",
    put(1, [0, 5], "a", "1", UNKNOWN),
    put(2, [0, 5], "a", "1", UNKNOWN),
    get(3, [6, 10], "a", saw("1", 1, { in: 1 })),
    get(3, [11, 15], "a", saw("1", 2, { in: 2, version: 2, create: 1 })),
  ),
  sound(
    "a delete of unknown outcome that took effect",
    A1,
    del(2, [11, 20], "a", UNKNOWN),
    get(3, [21, 30], "a", nothing(2)),
  ),
  sound(
    "a delete of unknown outcome seen by one that found nothing",
    A1,
    del(2, [11, 20], "a", UNKNOWN),
    del(3, [21, 30], "a", NOT_FOUND),
  ),
  sound(
    "a delete of unknown outcome that shows in a key that is new again",
    A1,
    del(2, [11, 20], "a", UNKNOWN),
    put(1, [21, 30], "a", "2", ok(3)),
    get(3, [31, 40], "a", saw("2", 3, { in: 3 })),
  ),
  sound(
    "a delete of unknown outcome that took effect between reads which do not tell their revision",
    A1,
    del(2, [11, 20], "a", UNKNOWN),
    get(3, [21, 30], "a", saw("1", 1)),
    get(3, [31, 40], "a", nothing()),
  ),
  sound(
    "a delete of unknown outcome of what was not there",
    del(2, [11, 20], "a", UNKNOWN),
    put(1, [21, 30], "a", "2", ok(1)),
  ),
  sound(
    "a put and a delete of unknown outcome that nobody has seen but in two revisions",
    put(2, [0, 5], "a", "1", UNKNOWN),
    del(3, [0, 5], "a", UNKNOWN),
    put(1, [6, 10], "b", "1", ok(3)),
  ),
  sound(
    "a conditional write of unknown outcome on top of another one",
    put(1, [0, 5], "a", "1", UNKNOWN),
    put(2, [6, 10], "a", "2", UNKNOWN, { ifRevision: 1 }),
    get(3, [11, 15], "a", saw("2", 2, { in: 2, version: 2, create: 1 })),
  ),
  sound(
    "a conditional write of unknown outcome whose condition did not hold",
    A1,
    put(2, [11, 15], "a", "2", UNKNOWN, { ifRevision: 7 }),
    get(3, [16, 20], "a", saw("1", 1, { in: 1 })),
  ),
  sound(
    "a conflict with a write of unknown outcome",
    A1,
    put(2, [11, 15], "a", "2", UNKNOWN),
    put(3, [16, 20], "a", "3", conflict(2), { ifRevision: 1 }),
  ),
  sound(
    "a write of unknown outcome that was overwritten by one that was called before it",
    A1,
    put(3, [5, 40], "a", "3", ok(3, 2, 3)),
    put(2, [11, 15], "a", "2", UNKNOWN),
  ),
];

const SESSIONS: readonly SoundHistory[] = [
  sound(
    "a retry that is told what the first try was told",
    put(1, [0, 10], "a", "1", UNKNOWN, { session: "s", sequence: 1 }),
    put(2, [11, 15], "a", "2", ok(2, 1, 2)),
    put(1, [20, 30], "a", "1", ok(1), { session: "s", sequence: 1 }),
    get(3, [31, 40], "a", saw("2", 2, { in: 2, version: 2, create: 1 })),
  ),
  sound(
    "a retry that takes effect when the first try had not",
    put(1, [0, 10], "a", "1", UNKNOWN, { session: "s", sequence: 1 }),
    put(2, [11, 15], "a", "2", ok(1)),
    put(1, [20, 30], "a", "1", ok(2, 1, 2), { session: "s", sequence: 1 }),
  ),
  sound(
    "a retry that is refused says nothing of the first try",
    put(1, [0, 10], "a", "1", UNKNOWN, { session: "s", sequence: 1 }),
    put(1, [11, 15], "a", "1", REFUSED, { session: "s", sequence: 1 }),
    get(2, [16, 20], "a", saw("1", 1, { in: 1 })),
  ),
  sound(
    "a sequence that is used again after a refusal",
    put(1, [0, 10], "a", "1", REFUSED, { session: "s", sequence: 1 }),
    put(1, [11, 15], "b", "1", ok(1), { session: "s", sequence: 1 }),
  ),
  sound(
    "a straggler that was carried out before its session went on",
    put(1, [0, 10], "a", "1", UNKNOWN, { session: "s", sequence: 1 }),
    put(1, [11, 20], "b", "1", ok(2), { session: "s", sequence: 2 }),
    get(2, [21, 30], "a", saw("1", 1, { in: 2 })),
  ),
];

const THE_REST: readonly SoundHistory[] = [
  sound(
    "a refused write that is not there",
    A1,
    put(2, [11, 20], "a", "2", REFUSED),
    get(3, [21, 30], "a", saw("1", 1, { in: 1 })),
  ),
  sound(
    "a serializable read that is stale",
    A1,
    put(1, [11, 20], "a", "2", ok(2, 1, 2)),
    get(2, [30, 40], "a", saw("1", 1, { in: 1 }), SERIALIZABLE),
  ),
  sound(
    "serializable reads of one process that go back in time, on two servers",
    A1,
    put(1, [11, 20], "a", "2", ok(2, 1, 2)),
    get(2, [30, 40], "a", saw("2", 2, { in: 2, version: 2, create: 1 }), SERIALIZABLE),
    get(2, [41, 50], "a", saw("1", 1, { in: 1 }), SERIALIZABLE),
  ),
  sound(
    "a serializable read that is stale and does not tell its revision",
    A1,
    del(1, [11, 20], "a", gone(2, 1)),
    get(2, [30, 40], "a", saw("1", 1), SERIALIZABLE),
  ),
  sound(
    "a serializable read of the future that is none",
    A1,
    get(2, [11, 20], "a", FUTURE, { ...SERIALIZABLE, at: 1 }),
  ),
  sound(
    "reads in the past",
    A1,
    del(1, [11, 20], "a", gone(2, 1)),
    put(1, [21, 30], "a", "2", ok(3)),
    get(2, [31, 40], "a", saw("1", 1, { in: 3 }), { at: 1 }),
    get(2, [41, 50], "a", nothing(3), { at: 2 }),
    get(2, [51, 60], "a", saw("2", 3), { at: 3 }),
    get(2, [61, 70], "a", FUTURE, { at: 4 }),
  ),
  sound(
    "a read of a future that comes while it is read",
    A1,
    put(1, [11, 30], "a", "2", ok(2, 1, 2)),
    get(2, [15, 20], "a", FUTURE, { at: 2 }),
  ),
  sound("a read that failed", A1, get(2, [11, null], "a", { kind: "failed" })),
  sound(
    "a key that lives twice",
    A1,
    put(1, [11, 15], "a", "2", ok(2, 1, 2)),
    del(1, [16, 20], "a", gone(3, 2)),
    del(1, [21, 25], "a", NOT_FOUND),
    put(1, [26, 30], "a", "1", ok(4)),
    put(1, [31, 35], "a", "2", ok(5, 4, 2), { ifRevision: 4 }),
    get(2, [36, 40], "a", saw("2", 5, { in: 5, version: 2, create: 4 })),
  ),
  sound(
    "conditions that hold, and such that do not",
    put(1, [0, 10], "a", "1", ok(1), { ifRevision: 0 }),
    put(1, [11, 20], "a", "2", conflict(1), { ifRevision: 0 }),
    put(1, [21, 30], "a", "2", ok(2, 1, 2), { ifRevision: 1 }),
    del(1, [31, 40], "a", conflict(2), { ifRevision: 1 }),
    del(1, [41, 50], "a", gone(3, 2), { ifRevision: 2 }),
    put(1, [51, 60], "a", "3", conflict(0), { ifRevision: 2 }),
    del(1, [61, 70], "a", NOT_FOUND, { ifRevision: 0 }),
  ),
  sound(
    "a conflict with what is replaced while it is told",
    A1,
    put(1, [11, 30], "a", "2", ok(2, 1, 2)),
    put(2, [12, 20], "a", "3", conflict(1), { ifRevision: 7 }),
  ),
  sound(
    "ranges: all, a part, a page, and the past",
    A1,
    put(1, [11, 15], "b", "1", ok(2)),
    put(1, [16, 20], "c", "1", ok(3)),
    del(1, [21, 25], "b", gone(4, 2)),
    range(2, [30, 31], ["", ""], pairs(4, pair("a", "1", 1), pair("c", "1", 3))),
    range(2, [32, 33], ["b", "c"], pairs(4)),
    range(
      2,
      [34, 35],
      ["a", ""],
      { kind: "ok", revision: 4, pairs: [pair("a", "1", 1)], more: true },
      { limit: 1 },
    ),
    range(2, [36, 37], ["a\0", ""], pairs(4, pair("c", "1", 3)), { at: 4 }),
    range(2, [38, 39], ["", ""], pairs(2, pair("a", "1", 1), pair("b", "1", 2)), { at: 2 }),
  ),
  sound(
    "a range while two keys are written",
    put(1, [0, 50], "a", "1", ok(1)),
    put(2, [0, 50], "b", "1", ok(2)),
    range(3, [10, 20], ["", ""], pairs(1, pair("a", "1", 1))),
    range(3, [21, 30], ["", ""], pairs(2, pair("a", "1", 1), pair("b", "1", 2))),
  ),
];

export const SOUND_HISTORIES: readonly SoundHistory[] = [...OVERLAPS, ...UNKNOWNS, ...SESSIONS, ...THE_REST];
