/** Classifies the errors of a leader's callback, which the application may have wrapped or grouped (rule 15.1). */
import { hasCode, isOutage, isRejection } from "../calls/try-failure.ts";
import { KvCancelledError } from "../errors.ts";
import { THROWN_AFTER_LOSS } from "../locks/locks.ts";

type Test = (error: unknown) => boolean;

/** Whether an outage, a denial, or the loss of any lock or lease, has contributed to the error. */
export function isDisruption(error: unknown): boolean {
  const isLoss: Test = (cause) => hasCode(cause, "GONE") || THROWN_AFTER_LOSS.has(cause as object);
  return matchCauses(error, (cause) => isOutage(cause) || isRejection(cause) || isLoss(cause)).includes(true);
}

/** Whether a denial or a certificate error has contributed to the error. */
export function wasRejected(error: unknown): boolean {
  return matchCauses(error, isRejection).includes(true);
}

/** Whether a cancellation or a shutdown has contributed to the error. `stop` must be aborted. */
export function isCancellation(error: unknown, stop: AbortSignal): boolean {
  return matchCauses(error, (cause) => cause instanceof KvCancelledError || isAbort(cause, stop)).includes(
    true,
  );
}

/** Whether the error only shows that the callback has obeyed `signal`. */
export function onlyReflects(error: unknown, signal: AbortSignal): boolean {
  const isReaction: Test = (cause) => isAbort(cause, signal) || hasCode(cause, "ABORTED", "GONE");
  return signal.aborted && !matchCauses(error, isReaction).includes(false);
}

function isAbort(error: unknown, { reason }: AbortSignal): boolean {
  // The cause of the reason is the reason of the caller's own signal.
  return error === reason || error === reason.cause || (error as Error | undefined)?.name === "AbortError";
}

/** Returns, for each chain of causes that starts at `error`, whether it has an error that passes `test`. */
function matchCauses(error: unknown, test: Test, wrappers: readonly unknown[] = []): boolean[] {
  if (test(error)) return [true];
  const causes = [...membersOf(error), (error as Error | undefined)?.cause].filter(
    (cause) => cause !== undefined && !wrappers.includes(cause),
  );
  if (causes.length === 0) return [false];
  return causes.flatMap((cause) => matchCauses(cause, test, [...wrappers, error]));
}

function membersOf(error: unknown): unknown[] {
  // An `await using` block that fails and has also lost its lock throws both errors in this form.
  if (error instanceof SuppressedError) return [error.error, error.suppressed];
  return error instanceof AggregateError ? error.errors : [];
}
