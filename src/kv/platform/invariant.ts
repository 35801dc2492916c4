/**
 * The assertions of the native engine (docs/architecture.md#assertions). An assertion guards against a bug in this
 * program. Bad requests and damaged files have errors of their own, and must not be able to trigger it.
 */

let applyingIndex = 0;

/** Sets the index of the log entry that is being applied, or 0 afterwards, so that a failed assertion can name it. */
export function noteApplying(index: number): void {
  applyingIndex = index;
}

/** An assertion has failed. The state in memory can no longer be trusted, so the server must stop. */
export class InvariantError extends Error {
  override readonly name: string = "InvariantError";
  /** The rule that was violated. */
  readonly rule: string;

  constructor(rule: string, facts: Facts) {
    const values = Object.entries(facts).map(([name, value]) => `${name}=${value}`);
    const entry = applyingIndex === 0 ? "" : ` while applying log entry ${applyingIndex}`;
    super(`invariant violated: ${rule} (${values.join(", ")})${entry}`);
    this.rule = rule;
  }
}

/** The values that contradict a rule. They are numbers, so that no key or value of a client reaches the server's log. */
type Facts = Readonly<Record<string, number>>;

let stop: (error: InvariantError) => void = () => {};

/**
 * Sets the function that ends the process when an assertion fails. It runs before the error is thrown, so no `catch`
 * or `finally` block can contain the error, write to the disk or send a response.
 */
export function stopOnViolation(stopProcess: (error: InvariantError) => void): void {
  stop = stopProcess;
}

/**
 * Reports a failed assertion. The caller tests the condition itself, so that an assertion that holds allocates nothing:
 *
 * ```ts
 * if (index !== appliedIndex + 1) violated("entries are applied in order", { index, appliedIndex });
 * ```
 * @throws InvariantError unless `stopOnViolation` ends the process first
 */
export function violated(rule: string, facts: Facts): never {
  const error = new InvariantError(rule, facts);
  stop(error);
  throw error;
}
