/** KV_LOG against a plain list of all revisions, over random histories and random queries. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  KV_LOG_VALUES,
  KV_MAY_READ,
  type KvEvent,
  KvEventKind,
  type KvLogArgs,
  type KvSpan,
} from "../../../../src/kv/gen/kv.ts";
import { Access } from "../../../../src/kv/protocol/model/access.ts";
import { LEAP_MIN } from "../../../../src/kv/record-format/leap.ts";
import { seededRandom } from "../../../support/seeded-random.ts";
import { LogBench, span, type Write } from "../support/log-bench.ts";

const SEEDS = [1, 2];
const ROUNDS = 8;
const QUERIES_PER_ROUND = 10;
const PAGES_PER_QUERY = 3;
/** The number of keys under each prefix. The small ranges are looked up at once, and the large ones are read first. */
const KEYS = { "a/": 4, "b/": 150, "c/": 2_500, "d/": 1_200 };
const PREFIXES = Object.keys(KEYS) as (keyof typeof KEYS)[];
/** ann may read everything but a part of `b/` and `c/`. */
const HIDDEN = span("b/5", "c/2");
const RESTRICTED = new Access([
  { who: "user:ann", denied: false, may: KV_MAY_READ, ...span("", "") },
  { who: "user:ann", denied: true, may: KV_MAY_READ, ...HIDDEN },
]);

interface Revision {
  readonly revision: number;
  readonly timeMs: number;
  readonly user: string;
  readonly changes: readonly { key: string; value: string | null; previous: string | undefined }[];
}

function matcherOf(spans: readonly KvSpan[]): (key: string) => boolean {
  const bounds = spans.map(({ start, end }) => [String(start), String(end)] as const);
  return (key) =>
    bounds.some(
      ([start, end]) => key >= start && (end === "" || key < end || (start === end && key === end)),
    );
}

function lineOf({ kind, pair, previous }: KvEvent): string {
  const value = kind === KvEventKind.KV_EVENT_PUT ? Buffer.from(pair.value) : null;
  return `${Buffer.from(pair.key)} ${value} ${previous === null ? undefined : Buffer.from(previous.value)}`;
}

class Trial {
  readonly bench = new LogBench();
  private readonly random: () => number;
  private readonly values = new Map<string, string>();
  private readonly revisions: Revision[] = [];

  constructor(seed: number) {
    this.random = seededRandom(seed);
  }

  below(count: number): number {
    return Math.floor(this.random() * count);
  }

  pick<T>(items: readonly T[]): T {
    return items[this.below(items.length)]!;
  }

  key(prefix = this.pick(PREFIXES)): string {
    return `${prefix}${this.below(KEYS[prefix])}`;
  }

  /** Writes a transaction of up to `size` keys, most of them under one prefix. */
  write(size: number): void {
    const prefix = this.pick(PREFIXES);
    const keys = new Set(Array.from({ length: size }, () => this.key(this.below(50) ? prefix : undefined)));
    const changes = [...keys].map((key) => {
      const previous = this.values.get(key);
      const value = previous !== undefined && this.below(2) === 0 ? null : `v${this.below(1_000)}`;
      if (value === null) this.values.delete(key);
      else this.values.set(key, value);
      return { key, value, previous };
    });
    const user = this.pick(["ann", "ann", "bob"]);
    const writes = changes.map(({ key, value }): Write => [key, value]);
    const revision = this.bench.write(writes, user);
    this.revisions.push({ revision, timeMs: this.bench.clockMs, user, changes });
  }

  /** Returns a revision, which is often in the middle of a transaction. */
  revision(): number {
    return Math.max(1, this.pick(this.revisions).revision - this.pick([0, 0, 1, 7]));
  }

  async compact(): Promise<void> {
    this.bench.machine.store.compact(this.revisions[this.below(this.revisions.length / 2)]!.revision);
    await this.bench.reclaim();
  }

  span(): KvSpan {
    const prefix = this.pick(PREFIXES);
    const key = this.key();
    const ofPrefix = span(prefix, `${prefix[0]}0`);
    return this.pick([
      ofPrefix,
      ofPrefix,
      span(key, key),
      span(key, this.key()),
      span(key, ""),
      span("", ""),
    ]);
  }

  query(): KvLogArgs {
    const sometimes = <T>(value: T, otherwise: T): T => (this.below(4) === 0 ? value : otherwise);
    return {
      spans: Array.from({ length: this.pick([1, 1, 1, 3]) }, () => this.span()),
      flags: this.pick([0, KV_LOG_VALUES]),
      limit: this.pick([0, 0, 1, 3, 20]),
      revision: sometimes(this.revision(), 0),
      after: sometimes(this.revision(), 0),
      sinceMs: sometimes<number | null>(this.pick(this.revisions).timeMs, null),
      untilMs: sometimes<number | null>(this.pick(this.revisions).timeMs, null),
      user: sometimes("bob", ""),
      consistency: 0,
    };
  }

  /** Reads the first pages of a query while the store changes, and compares each with the model. */
  async check(query: KvLogArgs, isRestricted: boolean): Promise<void> {
    const { bench } = this;
    const isHidden = isRestricted ? matcherOf([HIDDEN]) : () => false;
    const isInSpans = matcherOf(query.spans);
    bench.access = isRestricted ? RESTRICTED : new Access([]);
    // A query for nothing but hidden keys would be denied.
    const spans = isRestricted ? [...query.spans, span("unused", "unused")] : query.spans;
    for (let pages = 0, revision = query.revision; pages < PAGES_PER_QUERY; pages++) {
      const newest = revision || bench.machine.revision;
      const { entries, next, cutOff } = await bench.page({ ...query, spans, revision });
      const { oldestRevision } = bench.machine.store;
      const covered = this.revisions.filter(
        (one) =>
          one.revision <= newest && one.revision > Math.max(next, oldestRevision) && matches(query, one),
      );
      const expected = covered.toReversed().flatMap(({ revision, timeMs, changes }) => {
        const lines = changes
          .filter(({ key }) => isInSpans(key) && !isHidden(key))
          .map(({ key, value, previous }) =>
            query.flags ? `${key} ${value} ${previous}` : `${key} ${value && ""} undefined`,
          );
        return lines.length === 0 ? [] : [`${revision} ${timeMs}: ${lines}`];
      });
      const found = entries.map(
        ({ revision, stamp, events }) => `${revision} ${stamp.timeMs}: ${events.map(lineOf)}`,
      );
      assert.equal(found, expected);
      assert.ok(entries.length <= (query.limit || 1_000));
      assert.ok(next < newest, "a page makes progress");
      if (next === 0) {
        const isCompacted = this.revisions.some(
          (one) => one.revision <= oldestRevision && isAfterStart(query, one),
        );
        assert.is(cutOff, isCompacted);
        return;
      }
      assert.is(cutOff, false);
      revision = next;
    }
  }
}

function isAfterStart({ after, sinceMs }: KvLogArgs, { revision, timeMs }: Revision): boolean {
  return revision > after && timeMs >= (sinceMs ?? 0);
}

function matches(query: KvLogArgs, one: Revision): boolean {
  const { untilMs, user } = query;
  return (
    isAfterStart(query, one) && one.timeMs <= (untilMs ?? one.timeMs) && (user === "" || one.user === user)
  );
}

for (const seed of SEEDS)
  test(`the pages of a log list exactly the matching changes (seed ${seed})`, async () => {
    const trial = new Trial(seed);
    const { bench } = trial;
    bench.betweenTurns = async () => {
      if (trial.below(20) === 0) trial.write(trial.pick([1, 30]));
      if (trial.below(400) === 0) await trial.compact();
    };
    for (let round = 0; round < ROUNDS; round++) {
      for (let count = 0; count < 20; count++) trial.write(trial.pick([1, 1, 1, 2, 10, 200, 1_000]));
      for (let count = 0; count < 10; count++) trial.write(1);
      if (round % 3 === 2) await trial.compact();
      if (round % 2 === 1) await bench.restart();
      if (round === 5) {
        bench.machine.store.leap(LEAP_MIN);
        await bench.restart();
      }
      for (let count = 0; count < QUERIES_PER_ROUND; count++) {
        bench.keysPerTurn = trial.pick([100, 2_000, 2_000]);
        bench.rangeBytes = trial.pick([20_000, 1 << 20, 1 << 20]);
        await trial.check(trial.query(), trial.below(3) === 0);
      }
    }
  });

test.run();
