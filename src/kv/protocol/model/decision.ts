/** A change of the state that has been decided, and the result that it will have. */
export class Effect<Result> {
  readonly result: Result;
  /** Cannot fail: every limit was checked by then. The state must be the one that was decided on. */
  readonly make: () => void;

  constructor(result: Result, make: () => void) {
    this.result = result;
    this.make = make;
  }
}

/** What a write comes to, found without changing anything (ADR 28). A bare result changes nothing. */
export type Decision<Result> = Result | Effect<Result>;

export function resultOf<Result>(decision: Decision<Result>): Result {
  return decision instanceof Effect ? decision.result : decision;
}

/** Makes the change, if there is one. */
export function carryOut<Result>(decision: Decision<Result>): Result {
  if (decision instanceof Effect) decision.make();
  return resultOf(decision);
}
