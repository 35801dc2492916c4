/** Shows the calls of all clients in this thread to the application (section 20 of the client specification). */
import { type Channel, channel } from "node:diagnostics_channel";
import { kindOf } from "../../../base/options.ts";
import { isPromise } from "../../../oncrpc/late-result.ts";
import { processClock } from "../../platform/process-clock.ts";
import { emitWarning } from "../client-world.ts";
import type { KvErrorCode } from "../errors.ts";
import { RepeatedWarning } from "./repeated-warning.ts";

/** The start of a call, which is one request with all its attempts. A method can make several calls. */
export interface KvCallStart {
  /**
   * The procedure's name in lower case and without `KV_`, such as `put`, `txn` or `lease_renew`. It is `wait` for a wait
   * between such calls, as for an update's turn or, with `reportLockWaits`, for a lock that is not free.
   */
  readonly operation: string;
  /** True for long polls, renewals, and other calls that the client makes by itself. */
  readonly background: boolean;
}

/** The end of a call. */
export interface KvCallEnd extends KvCallStart {
  /** The server of the last attempt, as `host:port`. Undefined if there was no attempt. */
  readonly server: string | undefined;
  /** The number of attempts, including those that could not connect. */
  readonly attempts: number;
  /** How long the call waited behind the client's other calls. */
  readonly queuedMs: number;
  /** The call's total time, including `queuedMs`. */
  readonly durationMs: number;
  /** The response's status without `KV_`, such as `OK` or `NOT_FOUND`, or the code of the call's error. */
  readonly outcome: "OK" | KvErrorCode;
}

/** Called at the start of a call. It can return a function, which is called at the end of that call. */
// biome-ignore lint/suspicious/noConfusingVoidType: a hook may end with a call that returns nothing
export type KvCallHook = (call: KvCallStart) => ((end: KvCallEnd) => unknown) | void;

/** @internal */
export const CALL_STARTS: Channel = channel("sundial:call:start");
/** @internal */
export const CALL_ENDS: Channel = channel("sundial:call:end");

/**
 * Subscribes `hook` to the diagnostics channels `sundial:call:start` and `sundial:call:end`, on which every `KvClient`
 * publishes its calls. Except for background calls, the hook runs in the caller's asynchronous context. Its exceptions
 * become process warnings.
 *
 * @returns a function that ends the subscription
 */
export function observeCalls(hook: KvCallHook): () => void {
  if (typeof hook !== "function") throw new TypeError(`hook must be a function; got ${kindOf(hook)}`);
  const endHooks = new WeakMap<KvCallStart, (end: KvCallEnd) => unknown>();
  const warning = new RepeatedWarning({ ...processClock, warn: emitWarning }, "SUNDIAL_CALLBACK_FAILED");
  const warn = (error: unknown): void =>
    warning.log(() => `the call hook has failed: ${process.getBuiltinModule("node:util").inspect(error)}`);
  // Node.js would turn a subscriber's exception into an uncaught exception, which ends the process.
  const subscriberFor =
    (listener: (call: KvCallEnd) => unknown) =>
    (message: unknown): void => {
      try {
        const result = listener(message as KvCallEnd);
        if (isPromise(result)) result.then(undefined, warn);
      } catch (error) {
        warn(error);
      }
    };
  const onStart = subscriberFor((call) => {
    const result = hook(call);
    if (typeof result === "function") endHooks.set(call, result);
    return result;
  });
  const onEnd = subscriberFor((call) => endHooks.get(call)?.(call));
  CALL_STARTS.subscribe(onStart);
  CALL_ENDS.subscribe(onEnd);
  return () => {
    CALL_STARTS.unsubscribe(onStart);
    CALL_ENDS.unsubscribe(onEnd);
  };
}
