import type { ServerEvent } from "./events.ts";
import { toServerError } from "./to-server-error.ts";

/**
 * Wraps an event listener, and turns fatal call and connection errors into a `failed` event, which ends the server.
 * Damaged data is always fatal, since the other servers have intact copies. A disk failure is fatal outside of a call.
 * All other errors are only logged.
 */
export function endingOnDamage(onEvent: (event: ServerEvent) => void): (event: ServerEvent) => void {
  return (event) => {
    if (event.kind !== "connectionFailed" && event.kind !== "callFailed") return onEvent(event);
    const { code } = toServerError(event.error, "");
    const isFatal = code === "DAMAGED" || (code === "DISK_FAILED" && event.kind === "connectionFailed");
    onEvent(isFatal ? { kind: "failed", error: event.error } : event);
  };
}
