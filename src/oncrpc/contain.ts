import { isPromise } from "./late-result.ts";

/*
 * An unexpected error closes its connection, but never ends the process. Exceptions from event loop callbacks (socket
 * events, timers, promises) and from the application's hooks go to the connection's `fail` method, which reports the
 * error and closes the connection.
 */

/**
 * Receives an unexpected error, which indicates a bug in the program. Network failures and misbehaving peers are
 * not reported here.
 * @param peer  the remote address of the connection, handshake or datagram
 */
export type OnConnectionError = (error: unknown, peer: string) => void;

/** Runs `work`, and passes any exception or promise rejection to `onError`. */
export function contain(work: () => unknown, onError: (error: unknown) => void): void {
  try {
    const returned = work();
    if (isPromise(returned)) returned.then(undefined, onError);
  } catch (error) {
    onError(error);
  }
}

/**
 * Returns a hook's result, after checking that the hook was synchronous.
 * @throws TypeError if the result is a promise. This error replaces the promise's own outcome.
 */
export function synchronous<T>(hook: string, returned: T): T {
  if (!isPromise(returned)) return returned;
  returned.then(undefined, () => {});
  throw new TypeError(`${hook} returned a promise; it must be synchronous`);
}

/** Formats a thrown value for a process warning. */
export function errorDetail(error: unknown): string {
  if (typeof error === "string") return error;
  if (error instanceof Error && error.stack !== undefined) return error.stack;
  // Load node:util only when needed, because a top-level import would slow down the start of every command.
  const { inspect } = process.getBuiltinModule("node:util");
  return inspect(error);
}

/** The default handler for unexpected connection errors. It emits a process warning. */
export const warn: OnConnectionError = (error, peer) => {
  process.emitWarning(`internal error in the connection with ${peer}`, { detail: errorDetail(error) });
};

/** Wraps the application's error hook so that it never throws. If the hook fails, both errors become warnings. */
export function reporter(hook: OnConnectionError = warn): OnConnectionError {
  return (error, peer) =>
    contain(
      () => hook(error, peer),
      (fault) => {
        warn(error, peer);
        warn(fault, peer);
      },
    );
}
