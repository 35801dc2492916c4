import { logFor } from "../../base/debug-log.ts";
import type { OptionNames } from "../../base/options.ts";
import { decodeXdr, encodeXdr } from "../../xdr/index.ts";
import { synchronous } from "../contain.ts";
import {
  RPCSEC_GSS_MAXSEQ,
  type RpcGssCred,
  type RpcGssCredVers1,
  type RpcGssInitRes,
  RpcGssProc,
  rpcGssCredCodec,
  rpcGssInitArgCodec,
  rpcGssInitResCodec,
} from "../gen/gss.ts";
import { AcceptStat, AuthFlavor, AuthStat, type OpaqueAuth, opaqueAuthCodec } from "../gen/rpc.ts";
import { openBody, SERVICES, sealBody, wordOf } from "../gss/gss-body.ts";
import { GssContexts, type ServedContext } from "../gss/gss-contexts.ts";
import { type GssContext, GssError, type GssProtection, type SecuredCall } from "../gss-context.ts";
import type { CallHeader } from "../message/call-header.ts";
import { AUTH_NONE } from "../message/credential.ts";
import { encodeVerifiedHeader } from "../message/reply-header.ts";
import type { Credential } from "../procedure.ts";
import { type CallOrigin, callBegan, callEnded, mustWaitForRoom } from "./call-origin.ts";
import { denyAuth, fail } from "./refusals.ts";

const log = logFor("oncrpc:server");

export interface GssServerOptions {
  /** Creates the server's side of a security context when a client requests one. */
  readonly accept: () => GssContext;
  /**
   * The maximum number of contexts. Above it, the least recently used context is evicted, and its client creates a
   * new one. Default: 4096.
   */
  readonly contextsLimit?: number | undefined;
}

export const GSS_SERVER_NAMES: OptionNames<GssServerOptions> = { accept: "value", contextsLimit: "value" };

/** A verified call, with its arguments unwrapped. */
export interface AdmittedCall extends Pick<CallHeader, "xid" | "prog" | "vers" | "proc" | "argsStart"> {
  readonly message: Uint8Array;
  /** The RPCSEC_GSS credential as received; opaque to programs. */
  readonly credential: Credential;
  readonly verifier: OpaqueAuth;
  readonly secured: SecuredCall;
}

/** Receives the calls that pass RPCSEC_GSS verification. */
export interface GssGateOwner {
  admit(call: AdmittedCall, origin: CallOrigin): void;
}

type Header = Pick<CallHeader, "xid" | "prog" | "vers" | "proc" | "credStart" | "credEnd" | "argsStart">;

const DEFAULT_CONTEXTS_LIMIT = 4096;
const NO_BYTES = new Uint8Array(0);
/** The GSS-API statuses that context creation returns: GSS_S_FAILURE and GSS_S_CONTINUE_NEEDED (RFC 2744 §3.9.1). */
const FAILURE = 13 << 16;
const CONTINUE_NEEDED = 1;

/** Admits calls made in a security context, and establishes such contexts (RFC 2203 §5). */
export class GssGate {
  private readonly options: GssServerOptions;
  private readonly owner: GssGateOwner;
  private readonly contexts: GssContexts;

  constructor(options: GssServerOptions, owner: GssGateOwner) {
    this.options = options;
    this.owner = owner;
    this.contexts = new GssContexts(options.contextsLimit ?? DEFAULT_CONTEXTS_LIMIT);
  }

  /** Handles an RPCSEC_GSS call whose header has been parsed. It either establishes a context or uses one. */
  receive(header: Readonly<Header>, message: Uint8Array, origin: CallOrigin): void {
    const { xid, prog, vers, proc, credStart, credEnd, argsStart } = header;
    const called = { xid, prog, vers, proc, credStart, credEnd, argsStart };
    const credential = attempt(() => credentialIn(message.subarray(credStart, credEnd)));
    if (credential === undefined) {
      denyAuth(xid, AuthStat.AUTH_BADCRED, origin);
      return;
    }
    const { call } = credential;
    const isFirst = call.gssProc === RpcGssProc.RPCSEC_GSS_INIT;
    if (isFirst || call.gssProc === RpcGssProc.RPCSEC_GSS_CONTINUE_INIT) {
      const served = proc === 0 ? this.unfinished(isFirst, call.handle, origin) : undefined;
      // Deny a failed context creation with AUTH_REJECTEDCRED. RFC 2203 §5.2.3.2 forbids RPCSEC_GSS_CREDPROBLEM for it.
      if (served === undefined) denyAuth(xid, AuthStat.AUTH_REJECTEDCRED, origin);
      else {
        const counted = { messageBytes: message.length, origin };
        callBegan(counted);
        this.establish(served, called, message, origin)
          .catch((error: unknown) => origin.fail(error))
          .finally(() => callEnded(counted));
      }
    } else {
      this.check(call, called, message, origin);
    }
  }

  /** Creates the context for an INIT request, or finds it for a CONTINUE_INIT. Returns undefined on failure. */
  private unfinished(isFirst: boolean, handle: Uint8Array, origin: CallOrigin): ServedContext | undefined {
    if (!isFirst) return this.contexts.resume(handle);
    try {
      return this.contexts.begin(synchronous("gss.accept", this.options.accept()));
    } catch (error) {
      log("%s: RPCSEC_GSS: cannot create a context: %O", origin.peer, error);
      return undefined;
    }
  }

  private async establish(
    served: ServedContext,
    called: Header,
    message: Uint8Array,
    origin: CallOrigin,
  ): Promise<void> {
    const { context, handle, window } = served;
    let answer: RpcGssInitRes;
    let verifier = AUTH_NONE;
    try {
      const { gssToken } = decodeXdr(rpcGssInitArgCodec, message.subarray(called.argsStart));
      const { token, isEstablished } = await context.step(gssToken);
      served.isEstablished = isEstablished;
      const gssMajor = isEstablished ? 0 : CONTINUE_NEEDED;
      answer = { handle, gssMajor, gssMinor: 0, seqWindow: window.size, gssToken: token ?? NO_BYTES };
      // Sign the reply now, because the context may be evicted while the reply waits for buffer space.
      if (isEstablished) verifier = verifierOf(context, window.size);
      this.contexts.keep(served);
      if (isEstablished) log("%s: RPCSEC_GSS: %s", origin.peer, context.peer);
    } catch (error) {
      log("%s: RPCSEC_GSS: no context: %O", origin.peer, error);
      context.close();
      const { major, minor } = error instanceof GssError ? error : { major: FAILURE, minor: 0 };
      answer = {
        handle: NO_BYTES,
        gssMajor: major >>> 0,
        gssMinor: minor >>> 0,
        seqWindow: 0,
        gssToken: NO_BYTES,
      };
    }
    if (mustWaitForRoom(origin)) await origin.room();
    if (origin.isOpen) reply(called.xid, verifier, encodeXdr(rpcGssInitResCodec, answer), origin);
  }

  /** Verifies a call in an established context, in the order of RFC 2203 §5.3.3.3. */
  private check(call: RpcGssCredVers1, called: Header, message: Uint8Array, origin: CallOrigin): void {
    const { xid, proc, credEnd, argsStart } = called;
    const { seqNum, service, handle } = call;
    const served = this.contexts.use(handle);
    const headerEnd = (credEnd + 3) & ~3;
    if (
      served === undefined ||
      !isSigned(served.context, message.subarray(0, headerEnd), message.subarray(headerEnd, argsStart))
    ) {
      denyAuth(xid, AuthStat.RPCSEC_GSS_CREDPROBLEM, origin);
      return;
    }
    if (seqNum >= RPCSEC_GSS_MAXSEQ) {
      denyAuth(xid, AuthStat.RPCSEC_GSS_CTXPROBLEM, origin);
      return;
    }
    if (!served.window.take(seqNum)) {
      log("%s: RPCSEC_GSS: dropped a replayed call with sequence number %d", origin.peer, seqNum);
      return;
    }
    const { context } = served;
    const verifier = attempt(() => verifierOf(context, seqNum));
    if (verifier === undefined) {
      denyAuth(xid, AuthStat.RPCSEC_GSS_CTXPROBLEM, origin);
      return;
    }
    const protection = protectionOf(service);
    const args = attempt(() => openBody(context, protection, seqNum, message.subarray(argsStart)));
    if (args === undefined) {
      fail({ origin, xid, verifier }, { stat: AcceptStat.GARBAGE_ARGS });
    } else if (call.gssProc === RpcGssProc.RPCSEC_GSS_DESTROY) {
      reply(
        xid,
        verifier,
        attempt(() => sealBody(context, protection, seqNum, NO_BYTES)) ?? NO_BYTES,
        origin,
      );
      this.contexts.end(served);
    } else {
      const secured: SecuredCall = {
        identity: { principal: context.peer, protection },
        seal: (results) => sealBody(context, protection, seqNum, results),
        hold: () => {
          served.callsUnderWay += 1;
        },
        release: () => this.contexts.release(served),
      };
      const { prog, vers } = called;
      const opened = { xid, prog, vers, proc, message: args, argsStart: 0 };
      const body = message.subarray(called.credStart, credEnd);
      const credential: Credential = { flavor: "other", number: AuthFlavor.RPCSEC_GSS, body };
      this.owner.admit({ ...opened, credential, verifier, secured }, origin);
    }
  }
}

/** Returns undefined if the function throws. */
function attempt<T>(make: () => T): T | undefined {
  try {
    return make();
  } catch {
    return undefined;
  }
}

function protectionOf(service: number): GssProtection {
  const found = (Object.keys(SERVICES) as GssProtection[]).find((name) => SERVICES[name] === service);
  if (found === undefined) throw new RangeError(`${service} is not an rpc_gss_service`);
  return found;
}

function verifierOf(context: GssContext, number: number): OpaqueAuth {
  return { flavor: AuthFlavor.RPCSEC_GSS, body: context.getMic(wordOf(number)) };
}

function isSigned(context: GssContext, header: Uint8Array, verifier: Uint8Array): boolean {
  return (
    attempt(() => {
      const { flavor, body } = decodeXdr(opaqueAuthCodec, verifier);
      if (flavor === AuthFlavor.RPCSEC_GSS) context.verifyMic(header, body);
      return flavor === AuthFlavor.RPCSEC_GSS;
    }) ?? false
  );
}

function reply(xid: number, verifier: OpaqueAuth, results: Uint8Array, origin: CallOrigin): void {
  const start = origin.beginReply();
  encodeVerifiedHeader(origin.writer, xid, verifier);
  origin.writer.encoded(results);
  origin.endReply(start);
}

/**
 * Decodes an RPCSEC_GSS credential. In a creation request the service is undefined, and must be ignored
 * (RFC 2203 §5.2.2).
 */
function credentialIn(bytes: Uint8Array): RpcGssCred {
  const credential = decodeXdr(rpcGssCredCodec, bytes, { allowUnknownEnums: true });
  const { gssProc } = credential.call;
  const isCreation =
    gssProc === RpcGssProc.RPCSEC_GSS_INIT || gssProc === RpcGssProc.RPCSEC_GSS_CONTINUE_INIT;
  return isCreation ? credential : decodeXdr(rpcGssCredCodec, bytes);
}
