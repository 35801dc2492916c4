import type { OnEvent } from "../../events/events.ts";
import { StoreUnreadableError } from "../store/format/errors.ts";
import { toServerError } from "./to-server-error.ts";

/**
 * Wraps an event listener, and turns fatal call and connection errors into a `failed` event, which ends the server.
 * Damaged or unreadable data is always fatal, since the other servers have intact copies. Another disk failure is fatal
 * outside of a call. All other errors are only logged.
 */
export function endingOnDamage(onEvent: OnEvent): OnEvent {
  return (event) => {
    if (event.kind !== "connectionFailed" && event.kind !== "callFailed") return onEvent(event);
    const { code } = toServerError(event.error, "");
    const isDataLost = code === "DAMAGED" || event.error instanceof StoreUnreadableError;
    const isFatal = isDataLost || (code === "DISK_FAILED" && event.kind === "connectionFailed");
    onEvent(isFatal ? { kind: "failed", error: event.error } : event);
  };
}
