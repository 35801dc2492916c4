/**
 * Decides whether there is memory for one connection's work. The toolkit's budget limits only large messages
 * (`server/room-budget.ts`). A budget that holds work back resumes the connection later.
 */
export interface ConnectionBudget {
  /** The connection's share of CPU time. Without one, work runs as soon as it has memory. */
  readonly turns?: ConnectionTurns;
  /** Whether `keepConnection` frees the connection from the server's limits on memory. Default: false. */
  readonly exemptsKept?: boolean;
  /** Whether there is memory to start this call. */
  hasMemoryForCall(call: Uint8Array): boolean;
  /** Registers a large record that has begun to arrive. Returns undefined if its call could not start now anyway. */
  beginUpload(bytes: number): Upload | undefined;
  /**
   * Returns undefined if a large reply can be written now. Otherwise it must be built again when the promise resolves,
   * with the function that frees its reservation. Only a server that can build its replies again has this method.
   */
  reserveReply?(bytes: number): Promise<() => void> | undefined;
  /** Whether other connections wait for the memory that such messages hold. A peer without progress is then closed. */
  isWanted(kind: "calls" | "replies"): boolean;
  /** Called about once a second. */
  sweep?(nowMs: number): void;
  /** Called once, when the connection has closed. Its calls may still be running. */
  closed(): void;
}

/**
 * Rations one connection's CPU time, in *steps*. A step is one synchronous piece of work: starting a call, or producing
 * and writing a reply. A connection that is denied a step is resumed later. Urgent calls need not wait for their turn.
 */
export interface ConnectionTurns {
  /** True while the connection waits for CPU time. */
  readonly isThrottled: boolean;
  /** Whether the peer uses this connection for urgent calls, so that a full server should rather close others. */
  readonly carriesUrgentCalls: boolean;
  /** Asks to run one step now. */
  takeStep(): boolean;
  /** Asks to run a step of this call ahead of the work that is queued on the connection. Only urgent calls may. */
  takeUrgentStep(call: Uint8Array): boolean;
  /** Reports that the steps which were allowed have finished for now. */
  endSteps(): void;
  /** Reports output that is on its way: it has just been produced, or a part of it has just been written. */
  noteSending(bytes: number): void;
}

/** A large request that is being received. */
export interface Upload {
  /** Whether memory is short, and this is one of the few calls that may finish. */
  readonly isBeyondLimit?: boolean;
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
