import { RpcDeniedError, RpcTransportError } from "../errors.ts";
import { AuthStat } from "../gen/rpc.ts";
import type { GssContext, GssProtection } from "../gss-context.ts";
import type { CallOptions, Procedure, RpcCaller, RpcSender } from "../procedure.ts";
import { CallTime } from "./call-time.ts";
import { type GssProgram, GssSession } from "./gss-session.ts";

export interface GssCallerOptions extends GssProgram {
  /**
   * Makes this side of a new security context: at the first call, and when the server has forgotten the last
   * one.
   */
  readonly initiate: () => GssContext;
  /** Default: `privacy`. */
  readonly protection?: GssProtection;
}

/**
 * Makes authenticated calls: RPCSEC_GSS (RFC 2203), over the connection of another client.
 *
 * ```ts
 * const nfs = new NfsV3Client(new GssCaller(rpc, { prog, vers, initiate, protection: "integrity" }));
 * ```
 *
 * A context is established with the first call, and again when the server does not know it any more. Calls
 * fail as those of the other client do, and with `GssError` when one side does not accept the other. Their
 * time-out and signal also hold while they wait for a context, or for the server's window. Not for `RpcUdpClient`: a server
 * discards a call that is sent again in the same bytes.
 */
export class GssCaller implements RpcCaller, RpcSender {
  private readonly rpc: RpcCaller & RpcSender;
  private readonly options: GssCallerOptions;
  private session: Promise<GssSession> | undefined;

  constructor(rpc: RpcCaller & RpcSender, options: GssCallerOptions) {
    this.rpc = rpc;
    this.options = options;
  }

  async call<Args, Result>(
    procedure: Procedure<Args, Result>,
    args: Args,
    options?: CallOptions,
  ): Promise<Result> {
    const time = new CallTime(procedure.name, options, this.rpc.timeoutMs);
    const established = this.established();
    const session = await within(time, established);
    try {
      if (session.isFresh) return await session.call(procedure, args, time);
    } catch (error) {
      // A batch that was denied is not sent again, but the next batch needs a new context.
      if (error instanceof RpcTransportError && isForgotten(error.cause)) this.discard(established, session);
      // RFC 2203 §5.3.3.3: the call was not carried out.
      if (!isForgotten(error)) throw error;
    }
    this.discard(established, session);
    return (await within(time, this.established())).call(procedure, args, time);
  }

  async send<Args>(procedure: Procedure<Args, unknown>, args: Args): Promise<void> {
    const time = new CallTime(procedure.name, {}, this.rpc.timeoutMs);
    const established = this.established();
    const session = await within(time, established);
    if (session.isFresh) return session.send(procedure, args, time);
    this.discard(established, session);
    await (await within(time, this.established())).send(procedure, args, time);
  }

  /** Who the server has proven to be, for example `nfs@server`. Establishes a context if there is none. */
  async peer(): Promise<string> {
    return (await this.established()).peer;
  }

  /** Ends the context, and tells the server. The other client stays open. */
  async close(): Promise<void> {
    const { session } = this;
    this.session = undefined;
    // The calls that needed the context fail with the reason.
    await session?.then(
      (last) => last.close(),
      () => {},
    );
  }

  private discard(established: Promise<GssSession>, session: GssSession): void {
    if (this.session !== established) return;
    this.session = undefined;
    session.retire();
  }

  /** Calls that need a context at the same time share it. */
  private established(): Promise<GssSession> {
    if (this.session !== undefined) return this.session;
    const { prog, vers, initiate, protection = "privacy" } = this.options;
    const session = GssSession.establish(this.rpc, { prog, vers }, initiate(), protection);
    this.session = session;
    session.catch(() => {
      if (this.session === session) this.session = undefined;
    });
    return session;
  }
}

/** Other calls may wait for the same context, so it is established further. */
function within(time: CallTime, session: Promise<GssSession>): Promise<GssSession> {
  return time.wait((resolve, reject) => {
    session.then(resolve, reject);
    return () => {};
  });
}

function isForgotten(error: unknown): boolean {
  return (
    error instanceof RpcDeniedError &&
    (error.authStat === AuthStat.RPCSEC_GSS_CREDPROBLEM || error.authStat === AuthStat.RPCSEC_GSS_CTXPROBLEM)
  );
}
