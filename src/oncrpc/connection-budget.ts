/**
 * Decides when one connection's work may proceed. The toolkit's budget limits only the memory of large messages
 * (`server/room-budget.ts`). The store's budget also rations CPU time, in *steps*: a step is one synchronous piece of work,
 * which is starting a call, or producing and writing a reply.
 *
 * A budget that holds work back resumes the connection later.
 */
export interface ConnectionBudget {
  /** Asks to start a call, which is a step. */
  mayStart(call: Uint8Array): boolean;
  /** Asks to produce and write a reply, which is a step. */
  mayReply(): boolean;
  /** Tells the budget that the steps which it has allowed have finished for now. */
  endSteps(): void;
  /** True while the connection waits for CPU time. */
  readonly isThrottled: boolean;
  /** Whether any call may overtake others, so that the connection should read past the calls that wait. */
  readonly hasUrgentCalls: boolean;
  /** Whether this call, or its reply, may skip ahead of the work that is queued on the connection. */
  mayOvertake(call: Uint8Array): boolean;
  /** Whether a full server should rather close other connections than this one. */
  readonly isPrecious: boolean;
  /** Whether `keepConnection` frees the connection from the server's limits on memory. */
  readonly exemptsKept: boolean;
  /** Registers a large record that has begun to arrive. Returns undefined if its call could not start now anyway. */
  beginUpload(bytes: number): Upload | undefined;
  /**
   * Returns undefined if a large reply can be written now. Otherwise it must be built again when the promise resolves,
   * with the function that frees its reservation.
   */
  reserveReply(bytes: number): Promise<() => void> | undefined;
  /** Reports output that is on its way: it has just been produced, or a part of it has just been written. */
  noteSending(bytes: number): void;
  /** Whether other connections wait for the memory that such messages hold. A peer without progress is then closed. */
  isWanted(kind: "calls" | "replies"): boolean;
  /** Called about once a second. */
  sweep?(nowMs: number): void;
  /** Called once, when the connection has closed. Its calls may still be running. */
  closed(): void;
}

/** A large request that is being received. */
export interface Upload {
  /** Reports how much has arrived, and returns whether to read more. */
  mayContinue(receivedBytes: number): boolean;
  /** The room that is reserved for the request. Its buffer may grow to this size. */
  readonly reservedBytes: number;
  /** Whether the budget counts the request's bytes itself. They then leave the server's memory for unfinished records. */
  readonly isCounted: boolean;
  /** Frees the room, because the request has started or will never be complete. */
  end(): void;
}

/** The resources that one call holds. */
export interface CallReservation {
  /** Whether the call's result may be large. Delaying its reply would save no memory, and would hide it from the limits. */
  readonly holdsResult: boolean;
  /** Called when the call has been executed, but its reply cannot be written yet. */
  executed(): void;
  /** Sets the one listener that `release` calls. A handler uses it to free what its result holds. */
  onRelease?(listener: () => void): void;
  /** Frees the resources when the call has ended. `replyBytes` is undefined if no result was sent. */
  release(replyBytes?: number): void;
}
