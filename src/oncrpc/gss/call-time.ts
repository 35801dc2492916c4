import { timerDelay } from "../../base/timer-delay.ts";
import { onAbort } from "../client/abort-watch.ts";
import { abortedError } from "../client/call-table.ts";
import { RpcTimeoutError } from "../errors.ts";
import type { CallOptions } from "../procedure.ts";

/**
 * Applies a call's timeout and abort signal across all its phases: waiting for a security context, for a sequence
 * number, and for the reply.
 */
export class CallTime {
  private readonly name: string;
  private readonly options: CallOptions;
  private readonly timeoutMs: number | undefined;
  private readonly beganMs = performance.now();

  /**
   * @param timeoutMs  the default timeout. If it is undefined, the underlying client's timeout applies, counted from
   *   when the call is sent.
   */
  constructor(name: string, options: CallOptions = {}, timeoutMs?: number) {
    this.name = name;
    this.options = options;
    this.timeoutMs = options.timeoutMs ?? timeoutMs;
  }

  /**
   * Waits for an event. Rejects with `RpcTimeoutError` or `RpcCancelledError` if the call times out or is aborted
   * first.
   * @param begin  starts the wait, and returns a function that cancels it
   */
  wait<T>(begin: (resolve: (result: T) => void, reject: (error: unknown) => void) => () => void): Promise<T> {
    const { name, options } = this;
    if (options.signal?.aborted === true) return Promise.reject(abortedError(name, options.signal, false));
    let timer: NodeJS.Timeout | undefined;
    let release = (): void => {};
    return new Promise<T>((resolve, reject) => {
      let isOver = false;
      const giveUp = begin((result) => {
        isOver = true;
        resolve(result);
      }, reject);
      if (isOver) return;
      const fail = (error: Error): void => {
        giveUp();
        reject(error);
      };
      const { signal } = options;
      if (signal !== undefined) release = onAbort(signal, () => fail(abortedError(name, signal, false)));
      if (Number.isFinite(this.leftMs))
        timer = setTimeout(() => fail(this.tooLate()), timerDelay(this.leftMs));
    }).finally(() => {
      clearTimeout(timer);
      release();
    });
  }

  /** Runs `call` with the remaining time as its timeout. */
  async spend<T>(call: (options: CallOptions) => Promise<T>): Promise<T> {
    const { options, timeoutMs, leftMs } = this;
    if (timeoutMs === undefined) return call(options);
    if (leftMs <= 0) throw this.tooLate();
    try {
      return await call({ ...options, timeoutMs: leftMs });
    } catch (error) {
      if (!(error instanceof RpcTimeoutError)) throw error;
      throw new RpcTimeoutError(
        error.message.replace(`${leftMs} ms`, `${timeoutMs} ms`),
        timeoutMs,
        error.sent,
      );
    }
  }

  private get leftMs(): number {
    return (this.timeoutMs ?? Number.POSITIVE_INFINITY) - (performance.now() - this.beganMs);
  }

  private tooLate(): RpcTimeoutError {
    const problem = `not sent within ${this.timeoutMs} ms: the call was waiting for the security context or for earlier calls`;
    return new RpcTimeoutError(`${this.name}: ${problem}`, this.timeoutMs!, false);
  }
}
