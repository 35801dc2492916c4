/** The call is to be made again, with arguments that were changed in place. */
export const AGAIN: unique symbol = Symbol("again");

/** Who a call is carried out for. */
export interface Recipient<Args, Res, Outcome> {
  /** The call has left the queue, and will be sent with these arguments. */
  begin(args: Args): void;
  /** Gets an answer that says what became of the call. What it throws is the outcome, too. */
  take(res: Res): Outcome | typeof AGAIN;
  /** A call that began has ended, in whichever way. */
  end(): void;
}

/** Passes the response on unchanged. */
export const AS_IT_IS: Recipient<unknown, unknown, unknown> = {
  begin: () => {},
  take: (res) => res,
  end: () => {},
};
