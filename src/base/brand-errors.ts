type ErrorClass = abstract new (...args: never[]) => Error;

const isOrdinaryInstance = Function.prototype[Symbol.hasInstance];

/**
 * Makes `instanceof` accept the errors of another copy of each class. A program has several copies if a framework
 * bundles the package more than once.
 *
 * @param classes  the classes by their exported names, because a minifier changes a class's own name
 */
export function brandErrors(classes: Readonly<Record<string, ErrorClass>>): void {
  for (const [name, errorClass] of Object.entries(classes)) {
    const brand = Symbol.for(`sundial.error.${name}`);
    Object.defineProperty(errorClass.prototype, brand, { value: true });
    Object.defineProperty(errorClass, Symbol.hasInstance, {
      configurable: true,
      value(this: ErrorClass, value: unknown): boolean {
        // A subclass inherits this method, but must not accept all errors of its base class.
        if (this !== errorClass) return isOrdinaryInstance.call(this, value);
        return typeof value === "object" && value !== null && Object.getPrototypeOf(value)?.[brand] === true;
      },
    });
  }
}
