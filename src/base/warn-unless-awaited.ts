/** A promise that notices when somebody waits for it. `await` calls the method `then` only of a subclass. */
class WatchedPromise<T> extends Promise<T> {
  isAwaited = false;

  static override get [Symbol.species](): PromiseConstructor {
    return Promise;
  }

  // biome-ignore lint/suspicious/noThenProperty: this class is a promise
  override then<Fulfilled = T, Rejected = never>(
    onFulfilled?: ((value: T) => Fulfilled | PromiseLike<Fulfilled>) | null,
    onRejected?: ((reason: unknown) => Rejected | PromiseLike<Rejected>) | null,
  ): Promise<Fulfilled | Rejected> {
    this.isAwaited = true;
    return super.then(onFulfilled, onRejected);
  }
}

/** Returns a promise that settles like `work`. If nobody waits for it, its rejection goes to `warn`, and ends no process. */
export function warnUnlessAwaited<T>(work: Promise<T>, warn: (error: Error) => void): Promise<T> {
  const watched = new WatchedPromise<T>((resolve) => resolve(work));
  Promise.prototype.then.call(watched, undefined, (error) => {
    if (!watched.isAwaited) warn(error);
  });
  return watched;
}
