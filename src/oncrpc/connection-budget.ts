/**
 * Lets a server's owner ration the work of one connection. A *step* is one synchronous piece of work: starting a
 * call, or producing and writing a reply.
 */
export interface ConnectionBudget {
  /**
   * Asks to do one step of work, such as a call or a reply. If it returns false, the work must wait until the budget
   * resumes the connection.
   */
  takeStep(): boolean;
  /** Tells the budget that the work allowed by `takeStep` has finished for now. */
  endSteps(): void;
  /** True from when `takeStep` returns false until the budget resumes the connection. */
  readonly isThrottled: boolean;
  /** Returns false if no further call may start until one of the connection's calls has ended. */
  hasMemory(): boolean;
  /** Whether this call, or its reply, may skip ahead of the work that is queued on the connection. */
  mayOvertake(call: Uint8Array): boolean;
  /** Called once, when the connection has closed. Its calls may still be running. */
  closed?(): void;
}

/** The resources that one call holds. */
export interface CallReservation {
  /** Called when the call has been executed, but its reply cannot be written yet. */
  executed(): void;
  /** Frees the resources when the call has ended. `replyBytes` is undefined if no result was sent. */
  release(replyBytes?: number): void;
}
