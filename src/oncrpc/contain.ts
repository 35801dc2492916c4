import { loadBuiltin } from "../base/load-builtin.ts";
import { isPromise } from "./late-result.ts";

/*
 * An error in a connection ends that connection, never the process. What is thrown where the event loop calls in (an
 * event of a socket, a timer, a settled promise) or by a hook of the program goes to the connection's `fail`, which
 * reports it and closes.
 */

/**
 * Receives an unexpected error, which indicates a bug in the program. Network failures and misbehaving peers are
 * not reported here.
 * @param peer  the remote address of the connection, handshake or datagram
 */
export type OnConnectionError = (error: unknown, peer: string) => void;

/** Runs `work`. What it throws, or what a promise that it returns is rejected with, goes to `onError`. */
export function contain(work: () => unknown, onError: (error: unknown) => void): void {
  try {
    const returned = work();
    if (isPromise(returned)) returned.then(undefined, onError);
  } catch (error) {
    onError(error);
  }
}

/**
 * Returns the result of a hook that cannot be waited for.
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
  // Importing node:util at the top would slow down the start of every command.
  const { inspect } = loadBuiltin("node:util");
  return inspect(error);
}

/** Where errors go that the program does not ask for. */
export const warn: OnConnectionError = (error, peer) => {
  process.emitWarning(`internal error in the connection with ${peer}`, { detail: errorDetail(error) });
};

/** The hook of a program, made so that it never throws. */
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
