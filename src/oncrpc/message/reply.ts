import { XdrError, type XdrReader } from "../../xdr/index.ts";
import { RpcAcceptedError, RpcDeniedError, type RpcError, RpcProtocolError } from "../errors.ts";
import {
  type AcceptedReplyData,
  AcceptStat,
  AuthStat,
  MsgType,
  type OpaqueAuth,
  type RejectedReply,
  RejectStat,
  ReplyStat,
  rpcMsgCodec,
} from "../gen/rpc.ts";
import type { Procedure } from "../procedure.ts";
import { leniencyFor } from "./leniency.ts";
import { hasSuccessHeader, SUCCESS_HEADER_BYTES } from "./reply-header.ts";

const REPLY_BYTES_MIN = 8;

/** Whether a record is the reply to a call, as its mtype says. */
export function isReply(record: Uint8Array): boolean {
  return (
    record.length >= REPLY_BYTES_MIN &&
    record[7] === MsgType.REPLY &&
    (record[4]! | record[5]! | record[6]!) === 0
  );
}

/**
 * The xid of the call that `record` replies to.
 * @throws RpcProtocolError `BAD_MESSAGE` when the record is not a reply at all
 */
export function replyXid(record: Uint8Array): number {
  if (!isReply(record)) throw new RpcProtocolError("BAD_MESSAGE", "the message is not a reply");
  return ((record[0]! << 24) | (record[1]! << 16) | (record[2]! << 8) | record[3]!) >>> 0;
}

/** Whether a call failed with AUTH_REJECTEDCRED, which means that the server does not recognise its credential. */
export function isRejectedCredential(error: Error): boolean {
  return error instanceof RpcDeniedError && error.authStat === AuthStat.AUTH_REJECTEDCRED;
}

/** The part of a credential that checks the verifiers of replies. */
export interface VerifierWatch {
  readonly expectsVerifier?: boolean;
  onVerifier(verifier: OpaqueAuth): void;
}

/**
 * Decodes a reply, and returns its result. It checks reply_stat and then accept_stat before decoding the result.
 *
 * @param verifiers  receives the verifier of an accepted reply. An empty AUTH_NONE verifier may be skipped, unless
 *   `expectsVerifier` is set.
 * @throws RpcDeniedError, RpcAcceptedError, or RpcProtocolError `BAD_REPLY`
 */
export function decodeReply<Result>(
  reader: XdrReader,
  record: Uint8Array,
  procedure: Pick<Procedure<never, Result>, "name" | "result">,
  verifiers?: VerifierWatch,
): Result {
  let failure: RpcError | undefined;
  try {
    if (verifiers?.expectsVerifier !== true && hasSuccessHeader(record)) {
      reader.reset(record, SUCCESS_HEADER_BYTES);
    } else {
      reader.reset(record);
      failure = decodeHeader(reader, procedure.name, verifiers);
    }
    if (failure === undefined) {
      const result = procedure.result.decode(reader);
      reader.finish();
      return result;
    }
  } catch (error) {
    if (!(error instanceof XdrError)) throw error;
    const message = `${procedure.name}: the reply cannot be decoded: ${error.message}${leniencyFor(error)}`;
    throw new RpcProtocolError("BAD_REPLY", message, error);
  } finally {
    reader.release();
  }
  throw failure;
}

/** Decodes any reply header. Returns the error that it reports, or undefined if the results follow. */
function decodeHeader(reader: XdrReader, name: string, verifiers?: VerifierWatch): RpcError | undefined {
  const { body } = rpcMsgCodec.decode(reader);
  if (body.mtype !== MsgType.REPLY) throw new RangeError("a call, where replyXid has seen a reply");
  if (body.rbody.stat === ReplyStat.MSG_ACCEPTED) verifiers?.onVerifier(body.rbody.areply.verf);
  const failure =
    body.rbody.stat === ReplyStat.MSG_DENIED
      ? deniedError(body.rbody.rreply, name)
      : acceptedError(body.rbody.areply.replyData, name);
  if (failure !== undefined) reader.finish();
  return failure;
}

function deniedError(reply: RejectedReply, name: string): RpcDeniedError {
  if (reply.stat === RejectStat.RPC_MISMATCH) {
    const { low, high } = reply.mismatch;
    return new RpcDeniedError(`${name}: denied: the server supports RPC versions ${low} to ${high}`, {
      mismatchInfo: reply.mismatch,
    });
  }
  const authStat = reply.authError;
  const hint = authStat === AuthStat.AUTH_TOOWEAK ? TOO_WEAK : "";
  return new RpcDeniedError(`${name}: denied: ${nameOf(AuthStat, authStat)}${hint}`, { authStat });
}

const TOO_WEAK =
  "; the server may require another credential, TLS, or a call from a reserved port (reservedPort)";

function acceptedError(reply: AcceptedReplyData, name: string): RpcAcceptedError | undefined {
  switch (reply.stat) {
    case AcceptStat.SUCCESS:
      return undefined;
    case AcceptStat.PROG_MISMATCH: {
      const { low, high } = reply.mismatch;
      const message = `${name}: PROG_MISMATCH: the server has versions ${low} to ${high} of the program`;
      return new RpcAcceptedError(message, reply.stat, reply.mismatch);
    }
    default:
      // Reject an unknown accept_stat even with `allowUnknownEnums`, which applies only to results.
      if (!(reply.stat in MEANINGS))
        throw new XdrError("XDR_BAD_UNION", `there is no arm for ${reply.stat}`, "accept_stat");
      return new RpcAcceptedError(
        `${name}: ${nameOf(AcceptStat, reply.stat)}: ${MEANINGS[reply.stat]}`,
        reply.stat,
      );
  }
}

const MEANINGS = {
  [AcceptStat.PROG_UNAVAIL]: "the server does not have the program",
  [AcceptStat.PROC_UNAVAIL]: "the program does not have the procedure",
  [AcceptStat.GARBAGE_ARGS]: "the server could not decode the arguments",
  [AcceptStat.SYSTEM_ERR]: "the server failed to execute the call",
} as const;

function nameOf(enumeration: Readonly<Record<string, number>>, value: number): string {
  return Object.keys(enumeration).find((name) => enumeration[name] === value) ?? String(value);
}
