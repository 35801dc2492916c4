import { setImmediate as turn } from "node:timers/promises";
import { type Expectation, expectationOf } from "./expectation.ts";
import { chunksOf, type FuzzCase } from "./fuzz-case.ts";
import type { CaseResult, Lane, Way } from "./lane.ts";
import { type Answer, type AnswerRules, describeReply } from "./oracle.ts";
import type { Wire } from "./wire.ts";

/** After so many cases a connection has been used enough. */
const CASES_PER_CONNECTION = 100;

/** What has not come in time is waited for once more, to tell a server that is slow from one that is silent. */
const LATE_MS = 2000;

/** Sends records over a stream. @param open  makes a connection */
export function streamWay(name: string, open: () => Promise<Wire>, rules: AnswerRules = {}): Way {
  return { name, newLane: (patienceMs) => new StreamLane(open, rules, patienceMs) };
}

class StreamLane implements Lane {
  private readonly open: () => Promise<Wire>;
  private readonly rules: AnswerRules;
  private readonly patienceMs: number;
  private wire: Wire | undefined;
  private casesOnWire = 0;
  private lastNumber: number | undefined;

  constructor(open: () => Promise<Wire>, rules: AnswerRules, patienceMs: number) {
    this.open = open;
    this.rules = rules;
    this.patienceMs = patienceMs;
  }

  async play(fuzzCase: FuzzCase): Promise<CaseResult> {
    const expectation = expectationOf(fuzzCase.stream, fuzzCase.ending, this.rules);
    const wire = await this.connected();
    const before = leftFrom(wire, this.lastNumber);
    this.lastNumber = fuzzCase.number;
    if (before !== undefined) return this.result(wire, expectation, before, 0);
    await send(wire, fuzzCase);
    const sentMs = performance.now();
    if (fuzzCase.ending === "abort") {
      wire.abort();
      this.wire = undefined;
      return { problem: undefined, answers: [], wasClosed: false, tookMs: 0 };
    }
    const missing = [...expectation.answers];
    let problem: string | undefined;
    const isOver = (): boolean => {
      problem ??= take(wire, missing);
      return problem !== undefined || wire.isOver || (expectation.close === "none" && missing.length === 0);
    };
    if (await wire.until(isOver, this.patienceMs)) problem ??= judge(wire, expectation, missing);
    else {
      const left = describe(missing, expectation);
      const comes = await wire.until(isOver, LATE_MS);
      const tookMs = Math.round(performance.now() - sentMs);
      problem = comes ? `late: ${left} came after ${tookMs} ms` : `silence: ${left} never came`;
    }
    return this.result(wire, expectation, problem, performance.now() - sentMs);
  }

  close(): void {
    this.wire?.destroy();
    this.wire = undefined;
  }

  private async connected(): Promise<Wire> {
    if (this.wire === undefined) {
      this.wire = await this.open();
      this.casesOnWire = 0;
      this.lastNumber = undefined;
    }
    this.casesOnWire += 1;
    return this.wire;
  }

  private result(
    wire: Wire,
    expectation: Expectation,
    problem: string | undefined,
    tookMs: number,
  ): CaseResult {
    const isUsedUp = this.casesOnWire >= CASES_PER_CONNECTION;
    if (wire.isOver || problem !== undefined || isUsedUp) this.close();
    const answers = expectation.answers.map((answer) => answer.kind);
    return { problem, answers, wasClosed: expectation.close === "violation", tookMs };
  }
}

async function send(wire: Wire, fuzzCase: FuzzCase): Promise<void> {
  const chunks = chunksOf(fuzzCase);
  for (const [i, chunk] of chunks.entries()) {
    // In a turn of its own each, so that the server gets them one by one.
    if (i > 0) await turn();
    if (wire.isOver) return;
    wire.send(chunk);
  }
  if (fuzzCase.ending === "half-close") wire.halfClose();
}

/** What the case before has left behind, which is a problem. */
function leftFrom(wire: Wire, number: number | undefined): string | undefined {
  const suspect = number === undefined ? "" : `, after case ${number}`;
  if (wire.replies.length > 0)
    return `a reply that nobody has asked for: ${describeReply(wire.replies[0]!)}${suspect}`;
  return wire.isOver ? `the connection was closed for no reason${suspect}` : undefined;
}

/** Takes the replies that have come out of `missing`. Returns what is wrong with one. */
function take(wire: Wire, missing: Answer[]): string | undefined {
  for (let reply = wire.replies.shift(); reply !== undefined; reply = wire.replies.shift()) {
    const answered = reply;
    const at = missing.findIndex((answer) => answer.isMetBy(answered));
    if (at === -1) {
      const expected = missing.map((answer) => describeReply(answer.bytes)).join("; ");
      return `a wrong reply: ${describeReply(reply)} (${reply.toString("hex")}); expected: ${expected || "none"}`;
    }
    missing.splice(at, 1);
  }
  return wire.isGarbled ? "what came back is not a stream of records" : undefined;
}

/** What is wrong when all has come that comes. */
function judge(wire: Wire, expectation: Expectation, missing: readonly Answer[]): string | undefined {
  const { close, needed } = expectation;
  if (close === "none")
    return wire.isOver ? `closed, where ${describe(missing, expectation)} had to come` : undefined;
  // What was on its way to a connection that broke is nobody's fault.
  const lacking =
    close === "violation" && wire.hasFailed ? [] : missing.filter((one) => needed.includes(one));
  return lacking.length === 0 ? undefined : `closed before ${describe(lacking, expectation)} had come`;
}

function describe(missing: readonly Answer[], { close }: Expectation): string {
  const parts = missing.map((answer) => `the reply ${describeReply(answer.bytes)}`);
  return [...parts, ...(close === "none" ? [] : ["the end of the connection"])].join(", ");
}
