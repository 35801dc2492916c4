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
import { CALL_NAMES, type Procedure } from "../procedure.ts";
import type { CallTable } from "./call-table.ts";
import { type ClientConnection, isOrderlyEnd } from "./client-connection.ts";
import type { ExtendableCallOptions } from "./pending-calls.ts";

export type Program = Pick<Procedure<unknown, unknown>, "prog" | "vers">;

export function lastProcedure({ prog, vers }: Program): Procedure<void, void> {
  return { name: "close", prog, vers, proc: 0, args: voidCodec, result: voidCodec };
}

/** @param call  makes a call, although the client is closed */
export async function confirmBatch(
  connection: ClientConnection,
  calls: CallTable,
  program: Program,
  writeTimeoutMs: number,
  call: (procedure: Procedure<void, void>, options: ExtendableCallOptions) => Promise<void>,
): Promise<void> {
  const procedure = lastProcedure(program);
  connection.output.flush();
  const options = whileProgressing(connection, writeTimeoutMs);
  try {
    if (!connection.isSilent) return await call(procedure, options);
    connection.end();
    // This call is never sent, so it fails with the reason why the connection or the batch has ended.
    const credential = calls.credentialOf(undefined, CALL_NAMES);
    await calls.add(calls.nextXid(), procedure, undefined, performance.now(), true, credential, options)
      .promise;
  } catch (error) {
    // A server without procedure 0 has still received what came before it.
    if (error instanceof RpcAcceptedError && error.code === "PROC_UNAVAIL") return;
    const hasEnded = isOrderlyEnd(error as Error);
    if (hasEnded && (connection.isSilent || calls.batches.isLastAnswered)) return;
    if (!hasEnded && !(error instanceof RpcTimeoutError && isBrief(connection))) throw error;
    warnOfUnconfirmed(error as Error);
  }
}

/** The call waits behind the whole batch, so it times out only when no data has moved for a while. */
function whileProgressing(connection: ClientConnection, writeTimeoutMs: number): ExtendableCallOptions {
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

export function warnOfUnconfirmed({ message }: Error): void {
  process.emitWarning(`one-way calls may be lost: ${message}`, { code: "SUNDIAL_UNCONFIRMED_CALLS" });
}

/** Whether the calls are a few notifications, which the kernel delivers by itself. */
function isBrief({ isSilent, writtenBytes }: ClientConnection): boolean {
  return isSilent && writtenBytes <= SENT_AT_ONCE_BYTES;
}
