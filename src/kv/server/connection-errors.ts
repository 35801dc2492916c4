import type { OnConnectionError } from "../../oncrpc/contain.ts";
import type { ServerEvent } from "./events.ts";
import { toServerError } from "./to-server-error.ts";

/** An error in a connection is logged. Only damaged data or a failing disk end the server, wherever they show. */
export function connectionErrorsTo(onEvent: (event: ServerEvent) => void): OnConnectionError {
  return (error, peer) => {
    const { code } = toServerError(error, "");
    const isFatal = code === "DAMAGED" || code === "DISK_FAILED";
    onEvent(isFatal ? { kind: "failed", error } : { kind: "connectionFailed", peer, error });
  };
}
