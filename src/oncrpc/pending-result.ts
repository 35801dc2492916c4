import { isPromise, LateResult } from "./late-result.ts";

interface Due {
  tell(): void;
}

/** Those that have a result and a listener, which is still to be told. */
let due: Due[] = [];

function tellAll(): void {
  const told = due;
  due = [];
  for (const pending of told) pending.tell();
}

/**
 * What a handler returns in place of a promise where many calls wait at a time. It has one listener, and is never rejected.
 *
 * A promise with its resolvers and the function that awaits it is a dozen objects, which each young collection copies
 * for as long as the call waits (ADR 6). As with promises, listeners run after the code that resolved.
 */
export class PendingResult<Result> implements PromiseLike<Result> {
  private result: Result | undefined;
  private isResolved = false;
  private listener: ((result: Result) => void) | undefined;
  private promise: Promise<Result> | undefined;

  /** Only the first result counts. It must not be a promise, which could be rejected. */
  resolve(result: Result): void {
    if (this.isResolved) return;
    this.isResolved = true;
    this.result = result;
    if (this.listener !== undefined) this.becomeDue();
  }

  /** @param listener  must not throw */
  listen(listener: (result: Result) => void): void {
    if (this.listener !== undefined) throw new TypeError("a pending result has a listener already");
    this.listener = listener;
    if (this.isResolved) this.becomeDue();
  }

  /** For code that takes it for a promise, and pays for one. */
  // biome-ignore lint/suspicious/noThenProperty: it is meant to be awaited
  then<Next = Result>(onResult?: ((result: Result) => Next | PromiseLike<Next>) | null): Promise<Next> {
    this.promise ??= new Promise((resolve) => this.listen(resolve));
    return this.promise.then(onResult);
  }

  /** Only for `tellAll`. */
  tell(): void {
    this.listener!(this.result!);
  }

  private becomeDue(): void {
    if (due.push(this) === 1) void Promise.resolve().then(tellAll);
  }
}

/** What a handler returns that answers with something made of what another one has returned. */
export function madeOf<Inner, Result>(
  returned: Inner | Promise<Inner> | PendingResult<Inner>,
  make: (inner: Inner) => Result,
): Result | Promise<Result> {
  if (!(returned instanceof PendingResult)) return isPromise(returned) ? returned.then(make) : make(returned);
  const outer = new PendingResult<Result>();
  returned.listen((inner) => outer.resolve(madeOrFailing(make, inner)));
  return outer as PromiseLike<Result> as Promise<Result>;
}

/** If `make` throws, the call fails when its reply is to be written. */
function madeOrFailing<Inner, Result>(make: (inner: Inner) => Result, inner: Inner): Result {
  try {
    return make(inner);
  } catch (error) {
    return new LateResult(() => {
      throw error;
    }) as Result;
  }
}
