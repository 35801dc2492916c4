/**
 * Lets a server's owner ration the work of one connection. A *step* is one synchronous piece of work: starting a
 * call, or producing and writing a reply.
 */
export interface ConnectionBudget {
  /** Starts a step. If it returns false, the step must wait until the budget resumes the connection. */
  takeStep(): boolean;
  /** Marks the end of a series of steps. */
  endSteps(): void;
  /** True from a refused step until the connection is resumed. */
  readonly isThrottled: boolean;
  /** Returns false if no further call may start until one of the connection's calls has ended. */
  hasMemory(): boolean;
  /** Decides whether a step of this call may go ahead of the connection's waiting work. */
  mayOvertake(call: Uint8Array): boolean;
}

/** The resources that one call holds. */
export interface CallReservation {
  /** Called when the call has been executed, but its reply cannot be written yet. */
  executed(): void;
  /** Frees the resources when the call has ended. `replyBytes` is undefined if no result was sent. */
  release(replyBytes?: number): void;
}
