import type { FuzzCase } from "./fuzz-case.ts";
import type { AnswerKind } from "./oracle.ts";

/** What came of a case. */
export interface CaseResult {
  /** What was wrong; undefined: nothing. */
  readonly problem: string | undefined;
  readonly answers: readonly AnswerKind[];
  /** The connection was closed because of what was sent. */
  readonly wasClosed: boolean;
  /** From the last byte sent until all had come back that had to. */
  readonly tookMs: number;
}

/** Plays one case after another against the server, and judges what comes back. */
export interface Lane {
  play(fuzzCase: FuzzCase): Promise<CaseResult>;
  close(): void;
}

/** A way of sending. */
export interface Way {
  readonly name: string;
  /** @param patienceMs  so long the server may take to answer */
  newLane(patienceMs: number): Lane;
}
