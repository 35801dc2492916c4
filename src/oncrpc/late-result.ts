import { type Codec, decodeXdr, encodeXdr, type XdrWriter } from "../xdr/index.ts";
import type { SecuredCall } from "./gss-context.ts";

/**
 * A result that is computed only when its reply is written. A client that requests large results without reading them
 * therefore costs only the memory of its requests. A large result is computed again if it has had to wait for room.
 */
export class LateResult<Result> {
  readonly make: () => Result | EncodedResult;

  constructor(make: () => Result | EncodedResult) {
    this.make = make;
  }
}

/** Thrown by `LateResult.make` if it has to wait. It is called again after `ready`, when the reply can be written. */
export class ResultNotReady {
  /** It must not reject. */
  readonly ready: Promise<void>;

  constructor(ready: Promise<void>) {
    this.ready = ready;
  }
}

/** A result that is already XDR-encoded, for example because another server returned it. */
export class EncodedResult {
  readonly bytes: Uint8Array;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }
}

/** What a handler may return in place of its result. */
export type Reply<Result> = Result | LateResult<Result> | EncodedResult;

/** Converts a handler's return value to a plain result, for a caller in the same process. */
export function openReply<Result>(codec: Codec<Result>, reply: Reply<Result>): Result {
  const result = made(reply);
  return result instanceof EncodedResult ? decodeXdr(codec, result.bytes) : result;
}

/** Like `openReply`, but waits for a late result that is not ready. */
export async function openReplyWhenReady<Result>(
  codec: Codec<Result>,
  reply: Reply<Result>,
): Promise<Result> {
  for (;;) {
    try {
      return openReply(codec, reply);
    } catch (error) {
      if (!(error instanceof ResultNotReady)) throw error;
      await error.ready;
    }
  }
}

/**
 * Returns the result, and passes it to `see` (as bytes if it is already encoded). `see` runs at once, since
 * the caller may be gone before the reply is written; for a late result it runs when the result is computed.
 *
 * @param failed  called instead if computing a late result fails
 */
export function seeResult<Result>(
  returned: Reply<Result>,
  see: (result: Result | Uint8Array) => void,
  failed: (error: unknown) => void = () => {},
): Reply<Result> {
  const seen = (result: Result | EncodedResult): Result | EncodedResult => {
    see(result instanceof EncodedResult ? result.bytes : result);
    return result;
  };
  if (!(returned instanceof LateResult)) return seen(returned);
  return new LateResult(() => {
    let result: Result | EncodedResult;
    try {
      result = returned.make();
    } catch (error) {
      if (!(error instanceof ResultNotReady)) failed(error);
      throw error;
    }
    return seen(result);
  });
}

/**
 * Encodes a handler's return value into `writer`.
 *
 * @param secured  signs or encrypts the result of an RPCSEC_GSS call
 * @returns the result, or its XDR bytes if it was already encoded or `secured` is set
 */
export function writeResult<Result>(
  writer: XdrWriter,
  codec: Codec<Result>,
  returned: Reply<Result>,
  secured?: Pick<SecuredCall, "seal">,
): Result | Uint8Array {
  const result = made(returned);
  if (result instanceof EncodedResult || secured !== undefined) {
    const bytes = result instanceof EncodedResult ? result.bytes : encodeWith(writer, codec, result);
    writer.encoded(secured === undefined ? bytes : secured.seal(bytes));
    return bytes;
  }
  codec.encode(writer, result);
  return result;
}

/** Encodes a result by the rules of `writer`, which may be lenient, and leaves the writer's contents as they were. */
function encodeWith<Result>(writer: XdrWriter, codec: Codec<Result>, result: Result): Uint8Array {
  const start = writer.position;
  codec.encode(writer, result);
  const bytes = writer.viewFrom(start).slice();
  writer.truncate(start);
  return bytes;
}

/** Encodes a handler's return value as XDR; see `encodeXdr`. */
export function encodeResult<Result>(codec: Codec<Result>, returned: Reply<Result>): Uint8Array {
  const result = made(returned);
  return result instanceof EncodedResult ? result.bytes : encodeXdr(codec, result);
}

/** Whether a value is a promise or another thenable. */
export function isPromise<T>(returned: T | Promise<T>): returned is Promise<T> {
  return (
    typeof returned === "object" &&
    returned !== null &&
    typeof (returned as { then?: unknown }).then === "function"
  );
}

function made<Result>(returned: Reply<Result>): Result | EncodedResult {
  return returned instanceof LateResult ? returned.make() : returned;
}
