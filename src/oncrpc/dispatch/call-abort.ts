/** The part of a `CallOrigin` that reports a disconnection. */
interface WatchedOrigin {
  readonly isOpen: boolean;
  onGone(listener: () => void): () => void;
}

/** The `AbortSignal` of one call. It exists only if the handler reads it, because a signal is expensive to create. */
export class CallAbort {
  private readonly controller = new AbortController();
  private removeListener: (() => void) | undefined;

  get signal(): AbortSignal {
    return this.controller.signal;
  }

  /** Aborts the signal when the caller is gone, which may already be the case. */
  watch(origin: WatchedOrigin): void {
    if (origin.isOpen) this.removeListener = origin.onGone(() => this.controller.abort());
    else this.controller.abort();
  }

  /** Removes the listener, which would otherwise stay as long as the connection. */
  stopWatching(): void {
    this.removeListener?.();
    this.removeListener = undefined;
  }
}
