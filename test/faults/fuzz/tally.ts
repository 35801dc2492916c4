import { chunksOf, type FuzzCase } from "./fuzz-case.ts";
import type { CaseResult } from "./lane.ts";
import type { AnswerKind } from "./oracle.ts";

/** After so many problems the rest would only repeat them. */
const PROBLEMS_MAX = 10;

/** Counts of a fuzz run, and what was wrong. */
export class Tally {
  cases = 0;
  messages = 0;
  /** Cases that had to close the connection. */
  closed = 0;
  aborted = 0;
  slowestMs = 0;
  slowestNumber = 0;
  readonly answers: Map<AnswerKind, number> = new Map();
  readonly problems: string[] = [];
  private readonly over: string;

  /** @param over  the way that the cases are sent */
  constructor(over: string) {
    this.over = over;
  }

  get hasEnough(): boolean {
    return this.problems.length >= PROBLEMS_MAX;
  }

  add(fuzzCase: FuzzCase, { problem, answers, wasClosed, tookMs }: CaseResult): void {
    this.cases += 1;
    this.messages += fuzzCase.messages.length;
    if (wasClosed) this.closed += 1;
    if (fuzzCase.ending === "abort") this.aborted += 1;
    if (tookMs > this.slowestMs) [this.slowestMs, this.slowestNumber] = [tookMs, fuzzCase.number];
    for (const kind of answers) this.answers.set(kind, (this.answers.get(kind) ?? 0) + 1);
    if (problem !== undefined) this.problems.push(describeProblem(fuzzCase, problem, this.over));
  }
}

/** A problem, with all that it takes to see it again. */
function describeProblem(fuzzCase: FuzzCase, problem: string, over: string): string {
  const { seed, number, story, ending } = fuzzCase;
  return [
    `seed ${seed}, case ${number}: ${problem}`,
    `  again: npm run faults -- fuzz --over ${over} --seed ${seed} --only ${number}`,
    ...story.map((line) => `  - ${line}`),
    `  sent (${ending}), a line each chunk:`,
    ...chunksOf(fuzzCase).map((chunk) => `    ${chunk.toString("hex")}`),
  ].join("\n");
}
