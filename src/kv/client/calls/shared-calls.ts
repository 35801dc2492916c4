import { KvCancelledError } from "../errors.ts";

interface Shared<Result> {
  readonly answer: Promise<Result>;
  readonly stop: AbortController;
  callers: number;
}

/** Lets callers of identical calls share one request. The request is cancelled when all callers have cancelled. */
export class SharedCalls<Result> {
  private readonly open = new Map<string, Shared<Result>>();

  /** @param name  identifies the call, and must include every argument that affects its result */
  join(
    name: string,
    signal: AbortSignal | undefined,
    call: (signal: AbortSignal) => Promise<Result>,
  ): Promise<Result> {
    const cancelled = (): KvCancelledError => new KvCancelledError("ABORTED", false, signal!.reason);
    if (signal?.aborted === true) return Promise.reject(cancelled());
    const shared = this.open.get(name) ?? this.begin(name, call);
    shared.callers += 1;
    return new Promise((resolve, reject) => {
      const leave = (): void => {
        reject(cancelled());
        if (--shared.callers > 0) return;
        this.forget(name, shared.stop);
        shared.stop.abort();
      };
      signal?.addEventListener("abort", leave);
      void shared.answer.then(resolve, reject).then(() => signal?.removeEventListener("abort", leave));
    });
  }

  private begin(name: string, call: (signal: AbortSignal) => Promise<Result>): Shared<Result> {
    const stop = new AbortController();
    const shared = { answer: call(stop.signal).finally(() => this.forget(name, stop)), stop, callers: 0 };
    this.open.set(name, shared);
    return shared;
  }

  private forget(name: string, stop: AbortController): void {
    if (this.open.get(name)?.stop === stop) this.open.delete(name);
  }
}
