import type { Deadline } from "../../platform/deadline.ts";
import type { KvCallOptions } from "../arguments/call-options.ts";
import type { PendingWrites } from "./pending-writes.ts";

/** The options that the client's own features can add to a call. */
export interface InternalCallOptions extends KvCallOptions {
  /** The call hook marks the call as one that the client makes by itself. */
  readonly inBackground?: boolean | undefined;
  /**
   * The call belongs to an operation without a deadline. While it waits behind other calls, in the client or at the
   * server, its timeout starts again whenever the server completes a call.
   */
  readonly outlastsQueue?: boolean | undefined;
  /** Cancels the call only while it is queued. Later, it only ends the call for the hook. Default: `signal`. */
  readonly queueSignal?: AbortSignal | undefined;
}

/** The time limits and the kind of one call. */
export interface DeliveryLimits {
  /** The timeout for the whole call, including all attempts. */
  readonly timeoutMs: number;
  /** How long an attempt may go without progress. The time doubles with each round through the servers. */
  readonly tryTimeoutMs: number;
  /** How long each attempt's long poll may wait at the server. This does not count towards the timeouts. Default: 0. */
  readonly waitMs?: number;
  /** The most long-poll time, over all attempts, that is exempt from `timeoutMs`. Default: unlimited. */
  readonly waitedLimitMs?: number;
  /** Only the first attempt is a long poll, because a server that is slow to fail looks like one that is waiting. */
  readonly waitsOnce?: boolean;
  /**
   * An attempt goes on beyond `timeoutMs` while data arrives. This is for calls that are repeated until they succeed,
   * which would otherwise never end on a slow link.
   */
  readonly finishesDownload?: boolean;
  /** Called after each failed attempt, with the most informative failure of each server so far. */
  readonly onFailure?: (reason: string) => void;
  readonly signal: AbortSignal | undefined;
  /** The call is a write: a try without an answer may have changed the store. */
  readonly isWrite: boolean;
  /** The caller has another way for a server that lacks the procedure, so such a server ends the call at once. */
  readonly hasFallback?: boolean;
  /** Counts the call while it is in progress, if it is a write. */
  readonly writes?: PendingWrites | undefined;
  /** The call counts towards the limits of the `CallQueue`, and may have to wait there. Default: false. */
  readonly usesQueue?: boolean;
  /** The caller's options, for the fields that only a queued or observed call reads. */
  readonly options?: InternalCallOptions;
}

export const IN_BACKGROUND: InternalCallOptions = { inBackground: true };

/** The options with which the client itself reads a range in the background. */
export type BackgroundReadOptions = InternalCallOptions & Pick<DeliveryLimits, "finishesDownload">;

export function downloadLimits({
  finishesDownload,
}: BackgroundReadOptions): Partial<DeliveryLimits> | undefined {
  return finishesDownload === true ? { finishesDownload } : undefined;
}

/** Returns the options for the next call of an operation that has a deadline. */
export function limitsWithin({ leftMs, signal }: Deadline): KvCallOptions {
  return { timeoutMs: Math.max(Math.floor(leftMs), 1), signal };
}

/** Returns true if the deadline leaves a millisecond, which is the shortest timeout of a call. */
export function allowsAnotherCall({ leftMs }: Deadline): boolean {
  return leftMs >= 1;
}
