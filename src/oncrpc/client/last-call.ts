/** The call with which a closing client confirms its one-way calls. */
import { voidCodec } from "../../xdr/index.ts";
import { CLIENT_LINGER_MS, CLIENT_LINGER_MS_PER_BYTE } from "../policy.ts";
import type { Procedure } from "../procedure.ts";
import type { ClientConnection } from "./client-connection.ts";
import type { ExtendableCallOptions } from "./pending-calls.ts";

/** Returns procedure 0 of a program, which every server has (RFC 5531 §12.1). */
export function lastProcedure({
  prog,
  vers,
}: {
  readonly prog: number;
  readonly vers: number;
}): Procedure<void, void> {
  return { name: "close", prog, vers, proc: 0, args: voidCodec, result: voidCodec };
}

/** The call waits behind the whole batch, so it times out only when no data has moved for a while. */
export function whileProgressing(
  connection: ClientConnection,
  writeTimeoutMs: number,
): ExtendableCallOptions {
  const movedBytes = (): number => connection.output.sentBytes + connection.receivedBytes;
  const lingerMs = CLIENT_LINGER_MS + connection.writtenBytes * CLIENT_LINGER_MS_PER_BYTE;
  const timeoutMs = Math.min(writeTimeoutMs, lingerMs);
  let seenBytes = movedBytes();
  const extensionMs = (): number => {
    if (movedBytes() === seenBytes) return 0;
    seenBytes = movedBytes();
    return timeoutMs;
  };
  return { timeoutMs, extender: { extensionMs } };
}
