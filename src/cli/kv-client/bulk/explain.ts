/** Turns the errors of the bulk library into messages and exit codes. */
import { quoteData } from "../../../base/quote-data.ts";
import { describeSystemError } from "../../../base/system-error.ts";
import { BulkError, type Obstacle } from "../../../kv/bulk/base/errors.ts";
import { hasCode } from "../../../kv/client/calls/try-failure.ts";
import { KvRefusedError } from "../../../kv/client/errors.ts";
import { KV_KEY_MAX } from "../../../kv/gen/kv.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { CommandContext } from "../command-context.ts";
import { findingText, printFindings, subjectsText } from "./findings-text.ts";

export const USE_BATCHES = "add --batches to use several transactions, which is not atomic";

/**
 * Prints the findings of a `BulkError`, and throws the command's failure. Other errors are rethrown.
 * @param batchAdvice  the advice for a change that does not fit in one transaction
 */
export async function explain(
  context: CommandContext,
  error: unknown,
  batchAdvice: string = USE_BATCHES,
): Promise<never> {
  if (!(error instanceof BulkError)) throw error;
  const { obstacle } = error;
  const findings = "findings" in obstacle ? obstacle.findings.all : [];
  if (obstacle.code === "refused") {
    // The first refusal becomes the error, and the others precede it. Skipped keys do not matter if nothing is written.
    const [first, ...others] = findings.filter(({ effect }) => effect === "refused");
    await printFindings(context, others);
    throw rejection(findingText(first!, context.options.hex));
  }
  // The error for "changedSince" names the keys itself.
  if (obstacle.code !== "changedSince") await printFindings(context, findings);
  if (obstacle.code !== "interrupted") throw failureOf(obstacle, context.options.hex, batchAdvice);
  const { written, deleted, cause } = obstacle;
  await context.note(
    `at least ${written} written and ${deleted} deleted before the failure; ${adviceToFinish(cause)}`,
  );
  throw cause;
}

/** Returns the error for a command that is rejected before its first write. */
export function rejection(problem: string): CommandFailure {
  return new CommandFailure(ExitCode.USAGE, `nothing written or deleted: ${problem}`);
}

/** Returns the advice for a change that failed after some of its batches were written. */
export function adviceToFinish(error: unknown): string {
  const isLasting =
    hasCode(error, "DENIED") || (error instanceof KvRefusedError && error.code !== "COMPACTED");
  return isLasting
    ? "correct the following error before you run the command again"
    : "run the same command again to finish";
}

function failureOf(
  obstacle: Exclude<Obstacle, { code: "refused" | "interrupted" }>,
  isHex: boolean,
  batchAdvice: string,
): CommandFailure {
  const { NO, REFUSED, INCOMPLETE, OUTPUT_FAILED } = ExitCode;
  const conflict = (problem: string): CommandFailure =>
    new CommandFailure(NO, `nothing written: ${problem}`, "CONFLICT");
  switch (obstacle.code) {
    case "conflict":
      return conflict("another client changed some of the keys; check them, and run the command again");
    case "changedSince": {
      const changed = obstacle.findings.all.find(({ reason }) => reason === "changed")!;
      return conflict(
        `keys have changed after revision ${obstacle.revision}: ${subjectsText(changed, isHex)}; repeat the dry run`,
      );
    }
    case "conditionCompacted": {
      const message = `nothing written: revision ${obstacle.revision} has been compacted, so deletions since then cannot be detected; repeat the dry run`;
      return new CommandFailure(REFUSED, message, "COMPACTED");
    }
    case "targetExists":
      return conflict(`the key ${quoteData(obstacle.key, isHex)} exists`);
    case "changedAgain": {
      const { key, revision, modRevision } = obstacle;
      const when = modRevision === undefined ? `after revision ${revision}` : `at revision ${modRevision}`;
      return conflict(
        `the key ${quoteData(key, isHex)} changed again ${when}; to discard later changes too, roll the same keys back with --to ${revision - 1}`,
      );
    }
    case "needsBatches": {
      const problem = `the change does not fit in one transaction (${obstacle.limit})`;
      return new CommandFailure(REFUSED, `nothing written: ${problem}; ${batchAdvice}`);
    }
    case "noKeys":
      return new CommandFailure(NO, "nothing written or deleted: the input has no key to import");
    case "blankInput":
      return new CommandFailure(NO, "the input is empty; add --assume-complete if that is expected");
    case "invalidTarget": {
      const problem = `the target of ${quoteData(obstacle.key, isHex)} would have ${obstacle.targetBytes} bytes`;
      const message = `${problem}, but a key must have 1 to ${KV_KEY_MAX}; rename that key first`;
      return new CommandFailure(REFUSED, message, "OUT_OF_LIMITS");
    }
    case "futureRevision": {
      const message = `revision ${obstacle.revision} does not exist yet; the current revision is ${obstacle.current}`;
      return new CommandFailure(REFUSED, message, "FUTURE_REVISION");
    }
    case "nothingToUndo": {
      const message = `nothing to undo: revision ${obstacle.revision} changed none of the selected keys, or was lost in a restore from a backup; kv_client log lists the revisions`;
      return new CommandFailure(NO, message, "NOT_FOUND");
    }
    case "undoCompacted": {
      const message = `cannot undo revision ${obstacle.revision}: its history has been compacted; take the old values from a backup or an export`;
      return new CommandFailure(REFUSED, message, "COMPACTED");
    }
    case "oversizedKeys": {
      const message = `more than ${obstacle.limit} adjacent keys are too long to read; add --with-locks to delete the whole range, including its locks`;
      return new CommandFailure(INCOMPLETE, message);
    }
    case "scratchFile": {
      const problem = `a temporary file in ${obstacle.directory} could not be written: ${describeSystemError(obstacle.cause)}`;
      return new CommandFailure(
        OUTPUT_FAILED,
        `nothing written: ${problem}; set TMPDIR to another directory`,
      );
    }
  }
}
