/** A state change that has been validated but not yet applied, and the result that it will have. */
export class Effect<Result> {
  readonly result: Result;
  /** Applies the change. It cannot fail, since all limits were checked. The state must not have changed since then. */
  readonly make: () => void;

  constructor(result: Result, make: () => void) {
    this.result = result;
    this.make = make;
  }
}

/**
 * A write's outcome, computed without changing the state (ADR 28). It is a bare result if there is nothing to apply.
 */
export type Decision<Result> = Result | Effect<Result>;

export function resultOf<Result>(decision: Decision<Result>): Result {
  return decision instanceof Effect ? decision.result : decision;
}

/** Applies the decision's state change, if it has one, and returns its result. */
export function carryOut<Result>(decision: Decision<Result>): Result {
  if (decision instanceof Effect) decision.make();
  return resultOf(decision);
}
