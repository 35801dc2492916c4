import type { GssContext, GssProtection } from "../gss-context.ts";
import type { CallOptions, Procedure, RpcCaller, RpcSender } from "../procedure.ts";
import { CallTime } from "./call-time.ts";
import { type GssProgram, GssSession, isForgotten } from "./gss-session.ts";

export interface GssCallerOptions extends GssProgram {
  /**
   * Creates the client's side of a security context. It is called for the first call, and again if the server
   * drops the context.
   */
  readonly initiate: () => GssContext;
  /** The level of protection for calls. Default: `privacy`. */
  readonly protection?: GssProtection | undefined;
}

/**
 * Makes authenticated calls: RPCSEC_GSS (RFC 2203), over the connection of another client.
 *
 * ```ts
 * const nfs = new NfsV3Client(new GssCaller(rpc, { prog, vers, initiate, protection: "integrity" }));
 * ```
 *
 * The first call establishes a security context, and a new one is established if the server drops it. Calls fail with
 * the errors of the underlying client, or with `GssError` if authentication fails. A call's timeout and signal also apply
 * while it waits for a context or for the server's sequence window. Do not use this class with `RpcUdpClient`, because
 * a server discards retransmitted calls as replays.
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

  /** Returns the authenticated name of the server, such as `nfs@server`. Establishes a context if there is none. */
  async peer(): Promise<string> {
    return (await this.established()).peer;
  }

  /** Destroys the context on both sides. The underlying client stays open. */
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
