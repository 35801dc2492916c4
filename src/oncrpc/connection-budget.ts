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
  /** Whether a full server should rather close other connections than this one. */
  readonly isPrecious: boolean;
  /** Registers a large record that has begun to arrive. The budget resumes the connection when there is room for it. */
  beginUpload(bytes: number): Upload;
  /** Reports output that is on its way: it has just been produced, or a part of it has just been written. */
  noteSending(bytes: number): void;
  /** Called once, when the connection has closed. Its calls may still be running. */
  closed?(): void;
}

/** A large request that is being received. */
export interface Upload {
  /** Reports how much has arrived, and returns whether to read more. */
  mayContinue(receivedBytes: number): boolean;
  /** The room that is reserved for the request. Its buffer may grow to this size. */
  readonly reservedBytes: number;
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
