import type { DroppedCall } from "../dropped-calls.ts";
import type { CallInput } from "./call-input.ts";
import { isOverdue } from "./server-limits.ts";

/**
 * Explains why a closing connection drops its incomplete record.
 * @returns undefined if there is no such record, or if the peer merely disconnected
 */
export function droppedRecord(
  input: CallInput,
  recordTimeoutMs: number,
): Omit<DroppedCall, "peer"> | undefined {
  const { surplusBytes, failure } = input;
  // Check the mark first. A wrong mark also causes the other failures, and raising a limit would not help.
  if (surplusBytes > 0) {
    const message = `a record mark announced ${surplusBytes} more bytes than arrived with its record`;
    return { cause: "recordMark", message };
  }
  switch (failure?.code) {
    case "RECORD_TOO_LARGE":
      return { cause: "size", message: `${failure.message}; raise limits.recordLimitBytes to accept it` };
    case "TOO_MANY_FRAGMENTS":
      return { cause: "fragments", message: `${failure.message}; raise limits.fragmentsLimit to accept it` };
    case "EMPTY_FRAGMENT":
      return { cause: "fragments", message: failure.message };
    case "NO_BUFFER_SPACE":
      return { cause: "memory", message: `${failure.message}; raise limits.unfinishedLimitBytes` };
  }
  if (!isOverdue(input.lateSinceMs, recordTimeoutMs, performance.now())) return undefined;
  const message = `a record was incomplete after ${recordTimeoutMs} ms; raise limits.recordTimeoutMs for slow links`;
  return { cause: "timeout", message };
}
