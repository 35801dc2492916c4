export const PLANTED: Error = new Error("planted");

export function throwing(): never {
  throw PLANTED;
}

export function rejecting(): Promise<never> {
  return Promise.reject(PLANTED);
}

/** The next call of a method throws, on an object that `isMeant`. Then the method is as before. */
export function plantOnce(
  prototype: object,
  method: string,
  isMeant: (self: object) => boolean = () => true,
): void {
  const real = Reflect.get(prototype, method);
  Reflect.set(prototype, method, function (this: object, ...args: unknown[]): unknown {
    if (!isMeant(this)) return real.apply(this, args);
    Reflect.set(prototype, method, real);
    throw PLANTED;
  });
}
