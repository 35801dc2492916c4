import { isPromise, LateResult } from "./late-result.ts";

interface Due {
  notify(): void;
}

/** The resolved results whose listeners will be called in the next microtask. */
let due: Due[] = [];

function notifyAll(): void {
  const batch = due;
  due = [];
  for (const pending of batch) pending.notify();
}

/**
 * A lightweight substitute for a promise, for handlers that have many calls waiting at once. It has one listener, and
 * is never rejected.
 *
 * A promise, its resolvers and the function that awaits it add up to a dozen objects, which each minor garbage
 * collection copies while the call waits. As with promises, the listener runs asynchronously.
 */
export class PendingResult<Result> implements PromiseLike<Result> {
  private result: Result | undefined;
  private isResolved = false;
  private listener: ((result: Result) => void) | undefined;
  private promise: Promise<Result> | undefined;

  /** Sets the result; later calls are ignored. The result must not be a promise, which could be rejected. */
  resolve(result: Result): void {
    if (this.isResolved) return;
    this.isResolved = true;
    this.result = result;
    if (this.listener !== undefined) this.becomeDue();
  }

  /** Sets the only listener, which receives the result and must not throw. */
  listen(listener: (result: Result) => void): void {
    if (this.listener !== undefined) throw new TypeError("a pending result has a listener already");
    this.listener = listener;
    if (this.isResolved) this.becomeDue();
  }

  /** Makes this object awaitable, at the cost of allocating a real promise. */
  // biome-ignore lint/suspicious/noThenProperty: it is meant to be awaited
  then<Next = Result>(onResult?: ((result: Result) => Next | PromiseLike<Next>) | null): Promise<Next> {
    this.promise ??= new Promise((resolve) => this.listen(resolve));
    return this.promise.then(onResult);
  }

  /** Calls the listener. Only `notifyAll` may use this method. */
  notify(): void {
    this.listener!(this.result!);
  }

  private becomeDue(): void {
    if (due.push(this) === 1) void Promise.resolve().then(notifyAll);
  }
}

/** Transforms a handler's result with `make`, whether it is a plain value, a promise or a `PendingResult`. */
export function madeOf<Inner, Result>(
  returned: Inner | Promise<Inner> | PendingResult<Inner>,
  make: (inner: Inner) => Result,
): Result | Promise<Result> {
  if (!(returned instanceof PendingResult)) return isPromise(returned) ? returned.then(make) : make(returned);
  const outer = new PendingResult<Result>();
  returned.listen((inner) => outer.resolve(mapOrDeferError(make, inner)));
  return outer as PromiseLike<Result> as Promise<Result>;
}

/** Returns `make(inner)`. If that throws, returns a `LateResult` that fails the call when its reply is written. */
function mapOrDeferError<Inner, Result>(make: (inner: Inner) => Result, inner: Inner): Result {
  try {
    return make(inner);
  } catch (error) {
    return new LateResult(() => {
      throw error;
    }) as Result;
  }
}
