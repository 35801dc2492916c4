/**
 * Protects a client's calls and verifies their replies within one RPCSEC_GSS context.
 *
 * Tested in `test/oncrpc/gss/gss-caller.test.ts`.
 */

import { encodeXdr, voidCodec } from "../../xdr/index.ts";
import type { CallCredential } from "../call-credential.ts";
import { RpcDeniedError, RpcProtocolError } from "../errors.ts";
import {
  RPCSEC_GSS_MAXSEQ,
  RPCSEC_GSS_VERS_1,
  type RpcGssCredVers1,
  type RpcGssInitArg,
  type RpcGssInitRes,
  RpcGssProc,
  rpcGssCredCodec,
  rpcGssInitArgCodec,
  rpcGssInitResCodec,
} from "../gen/gss.ts";
import { AuthFlavor, AuthStat, type OpaqueAuth, opaqueAuthCodec } from "../gen/rpc.ts";
import { type GssContext, GssError, type GssProtection } from "../gss-context.ts";
import type { CallOptions, Procedure, RpcCaller, RpcSender } from "../procedure.ts";
import { CallTime } from "./call-time.ts";
import { CallWindow } from "./call-window.ts";
import { openBody, SERVICES, sealBody, wordOf } from "./gss-body.ts";

/** The program version that a security context is for. The context is established through its procedure 0. */
export interface GssProgram {
  readonly prog: number;
  readonly vers: number;
}

const NO_BYTES = new Uint8Array(0);
/** The maximum round trips to establish a context. Mechanisms need one or two; the limit stops an endless exchange. */
const ROUNDS_LIMIT = 10;

function encodeCredential(call: RpcGssCredVers1): Uint8Array {
  const body = encodeXdr(rpcGssCredCodec, { vers: RPCSEC_GSS_VERS_1, call });
  return encodeXdr(opaqueAuthCodec, { flavor: AuthFlavor.RPCSEC_GSS, body });
}

/** The credential of one call in an established context. No other call can use it. */
class SignedCredential implements CallCredential {
  readonly encoded: Uint8Array;
  readonly full: Uint8Array;
  readonly isShort = false;
  readonly expectsVerifier = true;
  private readonly context: GssContext;
  private readonly seqNum: number;
  readonly sign: (header: Uint8Array) => Uint8Array;
  readonly isControl: boolean;
  readonly onRejected: (error: Error) => void;

  constructor(context: GssContext, call: RpcGssCredVers1, onRejected: (error: Error) => void) {
    this.isControl = call.gssProc !== RpcGssProc.RPCSEC_GSS_DATA;
    this.onRejected = onRejected;
    this.context = context;
    this.seqNum = call.seqNum;
    this.encoded = encodeCredential(call);
    this.full = this.encoded;
    this.sign = (header) =>
      encodeXdr(opaqueAuthCodec, { flavor: AuthFlavor.RPCSEC_GSS, body: context.getMic(header) });
  }

  onVerifier(verifier: OpaqueAuth): void {
    checkVerifier(this.context, this.seqNum, verifier);
  }
}

/**
 * The credential of a call that establishes a context. It stores the reply's verifier, which can be checked only after
 * the results have been processed.
 */
class InitCredential implements CallCredential {
  readonly encoded: Uint8Array;
  readonly full: Uint8Array;
  readonly isShort = false;
  readonly expectsVerifier = true;
  readonly isControl = true;
  verifier: OpaqueAuth | undefined;

  constructor(gssProc: RpcGssProc, handle: Uint8Array, protection: GssProtection) {
    this.encoded = encodeCredential({ gssProc, seqNum: 0, service: SERVICES[protection], handle });
    this.full = this.encoded;
  }

  onVerifier(verifier: OpaqueAuth): void {
    this.verifier = { flavor: verifier.flavor, body: verifier.body.slice() };
  }
}

/** @throws RpcProtocolError unless the reply comes from the context's peer */
function checkVerifier(context: GssContext, signed: number, verifier: OpaqueAuth | undefined): void {
  try {
    if (verifier?.flavor !== AuthFlavor.RPCSEC_GSS) throw new Error("no RPCSEC_GSS verifier");
    context.verifyMic(wordOf(signed), verifier.body);
  } catch (error) {
    throw unauthenticReplyError("its verifier", error);
  }
}

/** Whether the server has denied a call because its context is unknown or has expired. */
export function isForgotten(error: unknown): boolean {
  return (
    error instanceof RpcDeniedError &&
    (error.authStat === AuthStat.RPCSEC_GSS_CREDPROBLEM || error.authStat === AuthStat.RPCSEC_GSS_CTXPROBLEM)
  );
}

function unauthenticReplyError(what: string, cause: unknown): RpcProtocolError {
  const problem = cause instanceof Error ? cause.message : String(cause);
  return new RpcProtocolError("BAD_REPLY", `the reply failed authentication: ${what}: ${problem}`, cause);
}

/** The client's side of an established RPCSEC_GSS context. */
export class GssSession {
  private readonly rpc: RpcCaller & RpcSender;
  private readonly program: GssProgram;
  private readonly context: GssContext;
  private readonly protection: GssProtection;
  private readonly handle: Uint8Array;
  private readonly window: CallWindow;
  private callsUnderWay = 0;
  private isRetired = false;
  private isDropped = false;
  private readonly onRejected = (error: unknown): void => {
    if (isForgotten(error)) this.isDropped = true;
  };

  private constructor(
    rpc: RpcCaller & RpcSender,
    program: GssProgram,
    context: GssContext,
    protection: GssProtection,
    { handle, seqWindow }: RpcGssInitRes,
  ) {
    this.rpc = rpc;
    this.program = program;
    this.context = context;
    this.protection = protection;
    this.handle = handle.slice();
    this.window = new CallWindow(seqWindow);
  }

  /** The authenticated peer. */
  get peer(): string {
    return this.context.peer;
  }

  /**
   * Whether new calls can use this context. It must be replaced once it has been abandoned, has expired or has run out
   * of sequence numbers (RFC 2203 §5.3.3.1).
   */
  get isFresh(): boolean {
    const { expiresAtMs = Number.POSITIVE_INFINITY } = this.context;
    if (this.isRetired || this.isDropped || expiresAtMs <= Date.now()) return false;
    return this.window.last + this.callsUnderWay < RPCSEC_GSS_MAXSEQ - 1;
  }

  /**
   * Establishes a context (RFC 2203 §5.2), and closes it if that fails.
   * @throws GssError when one of the two sides does not accept the other
   */
  static async establish(
    rpc: RpcCaller & RpcSender,
    program: GssProgram,
    context: GssContext,
    protection: GssProtection,
  ): Promise<GssSession> {
    try {
      return await GssSession.negotiate(rpc, program, context, protection);
    } catch (error) {
      context.close();
      throw error;
    }
  }

  private static async negotiate(
    rpc: RpcCaller & RpcSender,
    program: GssProgram,
    context: GssContext,
    protection: GssProtection,
  ): Promise<GssSession> {
    let { token, isEstablished } = await context.step(undefined);
    let handle: Uint8Array = NO_BYTES;
    for (let round = 0; round < ROUNDS_LIMIT; round++) {
      const gssProc = round === 0 ? RpcGssProc.RPCSEC_GSS_INIT : RpcGssProc.RPCSEC_GSS_CONTINUE_INIT;
      const credential = new InitCredential(gssProc, handle, protection);
      const first = initProcedure(program);
      const gssToken = token ?? NO_BYTES;
      const answer = await rpc.call(first, { gssToken }, { secured: credential });
      // Fail on any status other than GSS_S_COMPLETE (0) and GSS_S_CONTINUE_NEEDED (1) (RFC 2744 §3.9.1).
      if (answer.gssMajor > 1)
        throw new GssError("the server does not accept the caller", answer.gssMajor, answer.gssMinor);
      if (answer.gssToken.length > 0)
        ({ token, isEstablished } = await context.step(answer.gssToken.slice()));
      if (answer.gssMajor === 0) {
        if (!isEstablished)
          throw new GssError("the server completed the security context before the client did", 0);
        checkVerifier(context, answer.seqWindow, credential.verifier);
        return new GssSession(rpc, program, context, protection, answer);
      }
      handle = answer.handle.slice();
    }
    throw new GssError(`no context is established after ${ROUNDS_LIMIT} rounds`, 1);
  }

  call<Args, Result>(procedure: Procedure<Args, Result>, args: Args, time: CallTime): Promise<Result> {
    return this.inTurn(RpcGssProc.RPCSEC_GSS_DATA, procedure, time, (sealed, options) =>
      this.rpc.call(sealed, args, options),
    );
  }

  /** Makes a one-way call. No reply shows when the server has processed it, so it frees its window slot once sent. */
  send<Args>(procedure: Procedure<Args, unknown>, args: Args, time: CallTime): Promise<void> {
    return this.inTurn(RpcGssProc.RPCSEC_GSS_DATA, procedure, time, (sealed, { secured }) =>
      this.rpc.send(sealed, args, { secured }),
    );
  }

  /** Frees the context as soon as no call needs it any more. */
  private retire(): void {
    this.isRetired = true;
    if (this.callsUnderWay === 0) this.context.close();
  }

  /** Asks the server to destroy the context (RFC 2203 §5.4), and frees it. */
  async close(): Promise<void> {
    const last = { ...initProcedure(this.program), args: voidCodec, result: voidCodec };
    const time = new CallTime(last.name, {}, this.rpc.timeoutMs);
    try {
      if (!this.isDropped)
        await this.inTurn(RpcGssProc.RPCSEC_GSS_DESTROY, last, time, (sealed, options) =>
          this.rpc.call(sealed, undefined, options),
        );
    } catch {
      // Ignore a failed request to destroy the context, because the server eventually evicts the context anyway.
    }
    this.retire();
  }

  private async inTurn<Args, Result, Outcome>(
    gssProc: RpcGssProc,
    procedure: Procedure<Args, Result>,
    time: CallTime,
    send: (sealed: Procedure<Args, Result>, options: CallOptions) => Promise<Outcome>,
  ): Promise<Outcome> {
    const { context, protection, handle, window } = this;
    this.callsUnderWay += 1;
    let seqNum = 0;
    try {
      seqNum = await time.wait<number>((begin) => window.take(begin));
      const secured = new SignedCredential(
        context,
        {
          gssProc,
          seqNum,
          service: SERVICES[protection],
          handle,
        },
        this.onRejected,
      );
      return await time.spend((options) => send(this.sealed(procedure, seqNum), { ...options, secured }));
    } catch (error) {
      this.onRejected(error);
      throw error;
    } finally {
      window.end(seqNum);
      this.callsUnderWay -= 1;
      if (this.isRetired) this.retire();
    }
  }

  /** Wraps a procedure's codecs so that they sign or encrypt the arguments, and verify or decrypt the results. */
  private sealed<Args, Result>(procedure: Procedure<Args, Result>, seqNum: number): Procedure<Args, Result> {
    const { context, protection } = this;
    if (protection === "none") return procedure;
    const { args, result } = procedure;
    return {
      ...procedure,
      args: {
        encode: (writer, value) =>
          writer.encoded(sealBody(context, protection, seqNum, encodeXdr(args, value))),
        decode: (reader) => args.decode(reader),
      },
      result: {
        encode: (writer, value) => result.encode(writer, value),
        // Decode the unwrapped bytes with the same reader, so that the application's XDR options still apply.
        decode: (reader) => {
          reader.reset(opened(context, protection, seqNum, reader.restAsView()));
          return result.decode(reader);
        },
      },
    };
  }
}

function opened(
  context: GssContext,
  protection: GssProtection,
  seqNum: number,
  sealed: Uint8Array,
): Uint8Array {
  try {
    return openBody(context, protection, seqNum, sealed);
  } catch (error) {
    throw unauthenticReplyError("its results", error);
  }
}

function initProcedure({ prog, vers }: GssProgram): Procedure<RpcGssInitArg, RpcGssInitRes> {
  return { name: "RPCSEC_GSS", prog, vers, proc: 0, args: rpcGssInitArgCodec, result: rpcGssInitResCodec };
}
