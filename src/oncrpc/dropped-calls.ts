import { LogLimiter } from "../base/log-limiter.ts";
import { contain, warn } from "./contain.ts";
import { STALLED_PEER_MS, WARNING_INTERVAL_MS } from "./policy.ts";

/** A call that a server could not read, start or answer. */
export interface DroppedCall {
  readonly cause:
    | "arguments"
    | "size"
    | "fragments"
    | "memory"
    | "overload"
    | "timeout"
    | "recordMark"
    | "closed"
    | "closeTimeout"
    | "writeTimeout"
    | "noHandler";
  /** The address of the caller. */
  readonly peer: string;
  /** Describes the problem, and names the option that would accept the call, if there is one. */
  readonly message: string;
}

export type OnDroppedCall = (call: DroppedCall) => void;

/** Describes calls that were received, but were still queued when their connection began to close. */
export function unstartedCalls(peer: string): DroppedCall {
  return {
    cause: "closed",
    peer,
    message: "the connection or the server closed before all received calls had started",
  };
}

/** Describes a call that was still in progress when a closing server stopped waiting for it. */
export function unfinishedCall(peer: string, runningProcedure?: string): DroppedCall {
  const running = runningProcedure === undefined ? "" : `, while ${runningProcedure} was running`;
  return {
    cause: "closeTimeout",
    peer,
    message: `the server closed before the call had finished${running}; raise limits.closeTimeoutMs to wait longer`,
  };
}

/** Describes replies that are discarded because the peer has stopped reading. */
export function unreadReplies(peer: string, writeTimeoutMs: number): DroppedCall {
  return {
    cause: "writeTimeout",
    peer,
    message: `no reply could be written for ${writeTimeoutMs} ms; raise limits.writeTimeoutMs for slow or paused clients`,
  };
}

/** Describes replies that are discarded because the unread replies of all peers use too much memory. */
export function evictedReplies(peer: string): DroppedCall {
  return {
    cause: "memory",
    peer,
    message: "there is no memory left for unread replies; raise limits.allUnsentLimitBytes",
  };
}

/** Describes the call or the replies of a peer that was closed because it made no progress. */
export function stalledPeer(
  peer: string,
  limit: "unfinishedLimitBytes" | "allUnsentLimitBytes",
): DroppedCall {
  return {
    cause: "memory",
    peer,
    message: `it made no progress for ${STALLED_PEER_MS} ms, and others waited because the buffers are full; raise limits.${limit}`,
  };
}

function warnOfDroppedCall({ peer, message }: DroppedCall): void {
  process.emitWarning(`dropped a call from ${peer}: ${message}`, { code: "SUNDIAL_DROPPED_CALL" });
}

/**
 * Wraps the application's hook so that it is rate-limited and never throws. Each cause has its own interval, so that a
 * port scanner's invalid records do not hide a real client's invalid arguments.
 */
export function droppedCallReporter(hook: OnDroppedCall = warnOfDroppedCall): OnDroppedCall {
  const limiter = new LogLimiter(WARNING_INTERVAL_MS);
  return (call) => {
    if (!limiter.allows(performance.now(), call.cause)) return;
    contain(
      () => hook(call),
      (fault) => warn(fault, call.peer),
    );
  };
}
