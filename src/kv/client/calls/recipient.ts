/** Returned by `Recipient.take` to repeat the call, after it has changed the arguments in place. */
export const AGAIN: unique symbol = Symbol("again");

/** Hooks that prepare a call's arguments, convert its response and clean up afterwards. */
export interface Recipient<Args, Res, Outcome> {
  /** Called when the call has left the queue, before it is sent with `args`. It is sent only if the promise resolves. */
  begin(args: Args): Promise<void> | undefined;
  /** Converts the final response into the call's result. If this throws, the call rejects with that error. */
  take(res: Res): Outcome | typeof AGAIN;
  /** Called after `begin`, when the call has succeeded or failed. */
  end(): void;
}

/** Passes the response on unchanged. */
export const PASS_THROUGH: Recipient<unknown, unknown, unknown> = {
  begin: () => undefined,
  take: (res) => res,
  end: () => {},
};
