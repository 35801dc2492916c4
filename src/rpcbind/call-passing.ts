import {
  AcceptStat,
  CallRefusal,
  type Procedure,
  parseUniversalAddress,
  RpcAcceptedError,
} from "../oncrpc/index.ts";
import { serviceClient } from "../oncrpc/rpcbind/service-client.ts";
import type { Codec } from "../xdr/index.ts";
import type { Entry } from "./registry.ts";

/** A call to forward. Its arguments stay XDR-encoded. */
export interface ForwardedCall {
  readonly prog: number;
  readonly vers: number;
  readonly proc: number;
  readonly args: Uint8Array;
}

/** The maximum number of forwarded calls in progress. The standard rpcbind has the same limit. */
const CALLS_LIMIT = 64;
const TIMEOUT_MS = 5_000;

/** A codec that copies already encoded XDR bytes unchanged. */
const asIsCodec: Codec<Uint8Array> = {
  encode: (writer, bytes) => writer.encoded(bytes),
  decode: (reader) => reader.rest(),
};

/** Forwards calls to programs on this machine, without a credential (RFC 1833 §2.2.1). */
export class CallForwarder {
  private callsUnderWay = 0;

  /**
   * Forwards a call to the entry's address, and returns the encoded results.
   * @throws RpcError, or CallRefusal when too many calls are under way
   */
  async pass(entry: Entry, { prog, vers, proc, args }: ForwardedCall): Promise<Uint8Array> {
    if (this.callsUnderWay >= CALLS_LIMIT) {
      throw new CallRefusal("too many calls are being forwarded", { acceptStat: AcceptStat.SYSTEM_ERR });
    }
    const procedure: Procedure<Uint8Array, Uint8Array> = {
      name: `procedure ${proc} of program ${prog} version ${vers}`,
      prog,
      vers,
      proc,
      args: asIsCodec,
      result: asIsCodec,
    };
    this.callsUnderWay += 1;
    const rpc = serviceClient(entry.netid, parseUniversalAddress(entry.address), { timeoutMs: TIMEOUT_MS });
    try {
      return await rpc.call(procedure, args);
    } finally {
      this.callsUnderWay -= 1;
      rpc.close();
    }
  }
}

/** Converts the error of a forwarded call to a refusal for the original caller, keeping the program's accept status. */
export function refusalOf(error: unknown): CallRefusal {
  if (error instanceof CallRefusal) return error;
  const message = error instanceof Error ? error.message : String(error);
  if (error instanceof RpcAcceptedError) {
    const { acceptStat, mismatchInfo } = error;
    if (acceptStat !== AcceptStat.PROG_MISMATCH) return new CallRefusal(message, { acceptStat });
    if (mismatchInfo !== undefined) return new CallRefusal(message, { acceptStat, mismatchInfo });
  }
  return new CallRefusal(message, { acceptStat: AcceptStat.SYSTEM_ERR });
}
