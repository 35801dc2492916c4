/**
 * An argument that the client rejects before it sends anything. To applications it is an ordinary `RangeError`.
 * The subclass lets the HTTP API distinguish a bad request from a `RangeError` that a bug has caused.
 */
export class ArgumentError extends RangeError {}
