/**
 * How a closing client confirms its one-way calls. A peer that has replied gets a call of procedure 0. Any other peer
 * may never reply, so the client ends the stream instead. A peer that closes with unread calls resets the connection.
 */
import { voidCodec } from "../../xdr/index.ts";
import { RpcAcceptedError, RpcTimeoutError } from "../errors.ts";
import {
  CLIENT_LINGER_MS,
  CLIENT_LINGER_MS_PER_BYTE,
  SENT_AT_ONCE_BYTES,
  SILENT_PEER_LINGER_MS,
} from "../policy.ts";
import type { Procedure } from "../procedure.ts";
import { type ClientConnection, isOrderlyEnd } from "./client-connection.ts";
import type { ExtendableCallOptions } from "./pending-calls.ts";

export type Program = Pick<Procedure<unknown, unknown>, "prog" | "vers">;

export function lastProcedure({ prog, vers }: Program): Procedure<void, void> {
  return { name: "close", prog, vers, proc: 0, args: voidCodec, result: voidCodec };
}

/** The call waits behind the whole batch, so it times out only when no data has moved for a while. */
export function whileProgressing(
  connection: ClientConnection,
  writeTimeoutMs: number,
): ExtendableCallOptions {
  const movedBytes = (): number => connection.output.sentBytes + connection.receivedBytes;
  const lingerMs = CLIENT_LINGER_MS + connection.writtenBytes * CLIENT_LINGER_MS_PER_BYTE;
  const timeoutMs = (): number =>
    Math.min(writeTimeoutMs, isBrief(connection) ? SILENT_PEER_LINGER_MS : lingerMs);
  let seenBytes = movedBytes();
  const extensionMs = (): number => {
    if (movedBytes() === seenBytes) return 0;
    seenBytes = movedBytes();
    return timeoutMs();
  };
  return { timeoutMs: timeoutMs(), extender: { extensionMs } };
}

/** Throws the error of the last call, unless it shows that the peer has the batch, or proves nothing. */
export function judgeLastCall(error: Error, connection: ClientConnection, isLastAnswered: boolean): void {
  if (error instanceof RpcAcceptedError && error.code === "PROC_UNAVAIL") return;
  if (isOrderlyEnd(error) && (connection.isSilent || isLastAnswered)) return;
  if (!isOrderlyEnd(error) && !(error instanceof RpcTimeoutError && isBrief(connection))) throw error;
  warnOfUnconfirmed(error);
}

export function warnOfUnconfirmed({ message }: Error): void {
  process.emitWarning(`one-way calls may be lost: ${message}`, { code: "SUNDIAL_UNCONFIRMED_CALLS" });
}

/** Whether the calls are a few notifications, which the kernel delivers by itself. */
function isBrief({ isSilent, writtenBytes }: ClientConnection): boolean {
  return isSilent && writtenBytes <= SENT_AT_ONCE_BYTES;
}
