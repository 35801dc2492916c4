import { encodeXdr } from "../../xdr/index.ts";
import type { Procedure } from "../procedure.ts";

/**
 * Returns a procedure that encodes `args` as they are now. A call that is sent later needs this, because its caller
 * may reuse the arguments. Any other value, such as an interceptor's replacement, is encoded normally.
 *
 * @throws XdrError if `args` do not match their type
 */
export function withCapturedArgs<Args, Result>(
  procedure: Procedure<Args, Result>,
  args: Args,
): Procedure<Args, Result> {
  const codec = procedure.args;
  const bytes = encodeXdr(codec, args);
  return {
    ...procedure,
    args: {
      encode: (writer, value) => (value === args ? writer.encoded(bytes) : codec.encode(writer, value)),
      decode: (reader) => codec.decode(reader),
    },
  };
}
