import { type Codec, encodeXdr, type XdrWriter } from "../xdr/index.ts";
import type { SecuredCall } from "./gss-context.ts";

/** Stands in for a result until the reply is written. */
class LateResult {
  readonly make: () => unknown;

  constructor(make: () => unknown) {
    this.make = make;
  }
}

class EncodedResult {
  readonly bytes: Uint8Array;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }
}

/**
 * A result that is made when its reply is written. So a caller that asks for much and does not read costs no
 * more memory than its questions. Only for a handler to return; nothing can be read from it.
 */
export function whenWritten<Result>(make: () => Result): Result {
  return new LateResult(make) as Result;
}

/** A result whose XDR form is at hand, from another server for example. Only for a handler to return. */
export function asEncoded<Result>(bytes: Uint8Array): Result {
  return new EncodedResult(bytes) as Result;
}

/**
 * Returns the result, and passes it to `see` (as bytes if it is already encoded). `see` runs at once, since
 * the caller may be gone before the reply is written; for a late result it runs when the result is computed.
 *
 * @param failed  called instead if computing a late result fails
 */
export function seeResult<Result>(
  returned: Result,
  see: (result: Result | Uint8Array) => void,
  failed: (error: unknown) => void = () => {},
): Result {
  const seen = (result: unknown): Result => {
    see(result instanceof EncodedResult ? result.bytes : (result as Result));
    return result as Result;
  };
  if (!(returned instanceof LateResult)) return seen(returned);
  return whenWritten(() => {
    let result: unknown;
    try {
      result = returned.make();
    } catch (error) {
      failed(error);
      throw error;
    }
    return seen(result);
  });
}

/**
 * Writes what a handler has returned.
 *
 * @param secured  seals it, where the call came in a security context
 * @returns the result, as bytes if that is its form
 */
export function writeResult<Result>(
  writer: XdrWriter,
  codec: Codec<Result>,
  returned: Result,
  secured?: Pick<SecuredCall, "seal">,
): Result | Uint8Array {
  const result = made(returned);
  if (result instanceof EncodedResult || secured !== undefined) {
    const bytes = encodeResult(codec, result as Result);
    writer.encoded(secured === undefined ? bytes : secured.seal(bytes));
    return bytes;
  }
  codec.encode(writer, result);
  return result;
}

/** The XDR form of what a handler has returned, see `encodeXdr`. */
export function encodeResult<Result>(codec: Codec<Result>, returned: Result): Uint8Array {
  const result = made(returned);
  return result instanceof EncodedResult ? result.bytes : encodeXdr(codec, result);
}

/** Whether a handler returned something that has to be waited for. */
export function isPromise<T>(returned: T | Promise<T>): returned is Promise<T> {
  return (
    typeof returned === "object" &&
    returned !== null &&
    typeof (returned as { then?: unknown }).then === "function"
  );
}

function made<Result>(returned: Result): Result {
  return returned instanceof LateResult ? (returned.make() as Result) : returned;
}
