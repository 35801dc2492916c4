import { encodeXdr, voidCodec } from "../../xdr/index.ts";
import type { CallCredential } from "../call-credential.ts";
import { onAbort } from "../client/abort-watch.ts";
import { abortedError } from "../client/call-table.ts";
import { RpcProtocolError } from "../errors.ts";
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
import { AuthFlavor, type OpaqueAuth, opaqueAuthCodec } from "../gen/rpc.ts";
import { type GssContext, GssError, type GssProtection } from "../gss-context.ts";
import type { CallOptions, Procedure, RpcCaller, RpcSender } from "../procedure.ts";
import { Semaphore } from "../tls/semaphore.ts";
import { openBody, SERVICES, sealBody, wordOf } from "./gss-body.ts";

/** The program that a context is for; its procedure 0 is what the context is established by. */
export interface GssProgram {
  readonly prog: number;
  readonly vers: number;
}

const NO_BYTES = new Uint8Array(0);
/** Mechanisms need one or two rounds. A server must not keep a client busy for ever. */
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

  constructor(context: GssContext, call: RpcGssCredVers1) {
    this.context = context;
    this.seqNum = call.seqNum;
    this.encoded = encodeCredential(call);
    this.full = this.encoded;
    this.sign = (header) =>
      encodeXdr(opaqueAuthCodec, { flavor: AuthFlavor.RPCSEC_GSS, body: context.getMic(header) });
  }

  forgetShort(): void {}

  onVerifier(verifier: OpaqueAuth): void {
    checkVerifier(this.context, this.seqNum, verifier);
  }
}

/**
 * The credential of a call that establishes a context. Its reply can be judged only when its results are
 * known.
 */
class FirstCredential implements CallCredential {
  readonly encoded: Uint8Array;
  readonly full: Uint8Array;
  readonly isShort = false;
  readonly expectsVerifier = true;
  verifier: OpaqueAuth | undefined;

  constructor(gssProc: RpcGssProc, handle: Uint8Array, protection: GssProtection) {
    this.encoded = encodeCredential({ gssProc, seqNum: 0, service: SERVICES[protection], handle });
    this.full = this.encoded;
  }

  forgetShort(): void {}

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
    throw notGenuine("its verifier", error);
  }
}

function notGenuine(what: string, cause: unknown): RpcProtocolError {
  const problem = cause instanceof Error ? cause.message : String(cause);
  return new RpcProtocolError("BAD_REPLY", `the reply is not the server's: ${what}: ${problem}`, cause);
}

/** A security context that a client has with a server, from when it is established. */
export class GssSession {
  private readonly rpc: RpcCaller & RpcSender;
  private readonly program: GssProgram;
  private readonly context: GssContext;
  private readonly protection: GssProtection;
  private readonly handle: Uint8Array;
  /** RFC 2203 §5.3.1: the server discards calls when more are under way. */
  private readonly semaphore: Semaphore;
  private seqNum = 0;
  private callsUnderWay = 0;
  private isRetired = false;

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
    this.semaphore = new Semaphore(Math.max(seqWindow, 1));
  }

  /** The authenticated peer. */
  get peer(): string {
    return this.context.peer;
  }

  /**
   * False: the context was abandoned or ran out of sequence numbers (RFC 2203 §5.3.3.1), and must be
   * replaced.
   */
  get isFresh(): boolean {
    return !this.isRetired && this.seqNum < RPCSEC_GSS_MAXSEQ - 1;
  }

  /**
   * Establishes a context (RFC 2203 §5.2), and closes it where that fails.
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
      const credential = new FirstCredential(gssProc, handle, protection);
      const first = firstProcedure(program);
      const gssToken = token ?? NO_BYTES;
      const answer = await rpc.call(first, { gssToken }, { secured: credential });
      // GSS_S_CONTINUE_NEEDED is 1; errors are in the upper half (RFC 2744 §3.9.1).
      if (answer.gssMajor > 1)
        throw new GssError("the server does not accept the caller", answer.gssMajor, answer.gssMinor);
      if (answer.gssToken.length > 0)
        ({ token, isEstablished } = await context.step(answer.gssToken.slice()));
      if (answer.gssMajor === 0) {
        if (!isEstablished) throw new GssError("the server is done before the client", 0);
        checkVerifier(context, answer.seqWindow, credential.verifier);
        return new GssSession(rpc, program, context, protection, answer);
      }
      handle = answer.handle.slice();
    }
    throw new GssError(`no context is established after ${ROUNDS_LIMIT} rounds`, 1);
  }

  async call<Args, Result>(
    procedure: Procedure<Args, Result>,
    args: Args,
    options?: CallOptions,
  ): Promise<Result> {
    this.callsUnderWay += 1;
    try {
      await this.turn(procedure.name, options?.signal);
      try {
        const { secured, sealed } = this.next(procedure);
        return await this.rpc.call(sealed, args, { ...options, secured });
      } finally {
        this.semaphore.give();
      }
    } finally {
      this.callsUnderWay -= 1;
      if (this.isRetired) this.retire();
    }
  }

  send<Args>(procedure: Procedure<Args, unknown>, args: Args): Promise<void> {
    const { secured, sealed } = this.next(procedure);
    return this.rpc.send(sealed, args, { secured });
  }

  /** Frees the context as soon as no call needs it any more. */
  retire(): void {
    this.isRetired = true;
    if (this.callsUnderWay === 0) this.context.close();
  }

  /** Tells the server that it can forget the context (RFC 2203 §5.4), and frees it. */
  async close(): Promise<void> {
    const secured = this.credential(RpcGssProc.RPCSEC_GSS_DESTROY);
    const last = { ...firstProcedure(this.program), args: voidCodec, result: voidCodec };
    try {
      await this.rpc.call(this.sealed(last, this.seqNum), undefined, { secured });
    } catch {
      // The server forgets it by itself, sooner or later.
    }
    this.retire();
  }

  /**
   * Waits until one more call may begin. @throws RpcCancelledError when the caller cancels the call before
   * that
   */
  private turn(name: string, signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      let hasBegun = false;
      let release = (): void => {};
      const giveUp = this.semaphore.take(() => {
        hasBegun = true;
        release();
        resolve();
      });
      if (hasBegun || signal === undefined) return;
      release = onAbort(signal, () => {
        release();
        giveUp();
        reject(abortedError(name, signal, false));
      });
    });
  }

  private next<Args, Result>(
    procedure: Procedure<Args, Result>,
  ): { secured: CallCredential; sealed: Procedure<Args, Result> } {
    const secured = this.credential(RpcGssProc.RPCSEC_GSS_DATA);
    return { secured, sealed: this.sealed(procedure, this.seqNum) };
  }

  private credential(gssProc: RpcGssProc): CallCredential {
    this.seqNum += 1;
    const { context, seqNum, protection, handle } = this;
    return new SignedCredential(context, { gssProc, seqNum, service: SERVICES[protection], handle });
  }

  /** The same procedure, whose arguments and results are protected on their way. */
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
        // Reuse the reader, to keep the program's strictness options.
        decode: (reader) => {
          reader.reset(opened(context, protection, seqNum, reader.rest()));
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
    throw notGenuine("its results", error);
  }
}

function firstProcedure({ prog, vers }: GssProgram): Procedure<RpcGssInitArg, RpcGssInitRes> {
  const [args, result] = [rpcGssInitArgCodec, rpcGssInitResCodec];
  return { name: "RPCSEC_GSS", prog, vers, proc: 0, args, result };
}
