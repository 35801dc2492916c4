/** What a server says on standard error. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type LogFormat, ServerLog } from "../../../src/cli/kv-server/server-log.ts";
import { Journal } from "../../../src/kv/front/monitor/journal.ts";
import { KvSeverity } from "../../../src/kv/gen/kv.ts";

class Bench {
  ms = 0;
  readonly lines: string[] = [];
  readonly journal: Journal;
  readonly log: ServerLog;

  constructor(format: LogFormat) {
    const clock = { nowMs: () => this.ms, timeOfDayMs: () => this.ms };
    this.journal = new Journal(clock);
    this.log = new ServerLog(3, format, clock, (line) => this.lines.push(line), this.journal);
  }
}

const EVENT = { text: "no\nlead", severity: KvSeverity.KV_ERROR, event: "leaderless" };

test("a line is as it always was, has time and level, or is JSON", () => {
  const lineOf = (format: LogFormat): string => {
    const { log, lines } = new Bench(format);
    log.say(EVENT);
    return lines.join();
  };
  assert.is(lineOf("text"), "server 3: no\nlead");
  assert.is(lineOf("timed"), "1970-01-01T00:00:00.000Z error server 3: no | lead");
  assert.equal(JSON.parse(lineOf("json")), {
    ...{ time: "1970-01-01T00:00:00.000Z", level: "error", server: 3 },
    ...{ event: "leaderless", text: "no\nlead" },
  });
});

test("what is said again and again is left out after the third time, for ten minutes", () => {
  const bench = new Bench("text");
  const say = (): void => bench.log.say({ text: "the disk is full" });
  for (let i = 0; i < 100; i++) say();
  assert.is(bench.lines.length, 3);
  assert.match(bench.lines[2]!, "10 minutes");
  bench.log.say({ text: "something else" });
  bench.ms = 600_000;
  say();
  assert.equal(bench.lines.slice(3), ["server 3: something else", "server 3: the disk is full"]);
});

test("the recovery from a logged problem is always logged", () => {
  const { log, lines } = new Bench("text");
  for (let member = 0; member < 5; member++) {
    log.say({ text: `member ${member} does not answer`, severity: KvSeverity.KV_WARNING });
    log.say({ text: "serving" });
  }
  log.say({ text: "serving" });
  assert.is(lines.length, 10);
  assert.equal(lines.slice(-2), ["server 3: member 4 does not answer", "server 3: serving"]);
});

test("a relapse after a logged recovery is logged", () => {
  const { log, lines } = new Bench("text");
  const lose = (): void => log.say({ text: "server 2 cannot be reached", severity: KvSeverity.KV_WARNING });
  for (let seconds = 1; seconds <= 5; seconds++) {
    lose();
    log.say({ text: `server 2 is back after ${seconds} s` });
  }
  lose();
  lose();
  assert.is(lines.length, 11);
  assert.is(lines.at(-1), "server 3: server 2 cannot be reached");
});

test("a problem and its recovery that keep alternating are suppressed", () => {
  const { log, lines } = new Bench("text");
  for (let round = 0; round < 100; round++) {
    log.say({ text: "slow", severity: KvSeverity.KV_WARNING });
    log.say({ text: "fit" });
  }
  assert.is(lines.length, 8);
});

test("clients are told of all but what is the operator's own business", () => {
  const { log, journal } = new Bench("text");
  log.say({ text: "about a key", isPrivate: true });
  log.say(EVENT);
  assert.equal(journal.lines, [{ timeMs: 0, severity: KvSeverity.KV_ERROR, text: "no\nlead" }]);
});

test.run();
