import type { ServerEvent } from "./events.ts";
import { toServerError } from "./to-server-error.ts";

/**
 * An error in a call or a connection is logged. Only damaged data, which the other servers have whole, end the
 * server wherever they show; and a failing disk does, outside of a call.
 */
export function endingOnDamage(onEvent: (event: ServerEvent) => void): (event: ServerEvent) => void {
  return (event) => {
    if (event.kind !== "connectionFailed" && event.kind !== "callFailed") return onEvent(event);
    const { code } = toServerError(event.error, "");
    const isFatal = code === "DAMAGED" || (code === "DISK_FAILED" && event.kind === "connectionFailed");
    onEvent(isFatal ? { kind: "failed", error: event.error } : event);
  };
}
