/*
 * This folder implements RPCSEC_GSS (RFC 2203): the client, message protection, and the server's table of contexts,
 * which ../dispatch/gss-gate.ts uses. Start reading at `GssCaller.call` in this file.
 */

import { checkOptions, type OptionNames } from "../../base/options.ts";
import { warnUnlessAwaited } from "../../base/warn-unless-awaited.ts";
import { withCapturedArgs } from "../client/captured-args.ts";
import { lastProcedure, warnOfUnconfirmed } from "../client/last-call.ts";
import { synchronous } from "../contain.ts";
import type { GssContext, GssProtection } from "../gss-context.ts";
import {
  CALL_NAMES,
  type CallOptions,
  type Procedure,
  type RpcCaller,
  type RpcSender,
  SEND_NAMES,
  type SendOptions,
} from "../procedure.ts";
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

const GSS_CALLER_NAMES: OptionNames<GssCallerOptions> = {
  prog: "value",
  vers: "value",
  initiate: "value",
  protection: "value",
};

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
  /** Resolves when the previous context is destroyed. libtirpc's server allows only one context per connection. */
  private destroyed: Promise<void> = Promise.resolve();
  /** The calls that are still waiting for a context. */
  private readonly starting = new Set<Promise<unknown>>();
  private hasOpenBatch = false;

  constructor(rpc: RpcCaller & RpcSender, options: GssCallerOptions) {
    checkOptions(options, GSS_CALLER_NAMES);
    this.rpc = rpc;
    this.options = options;
  }

  async call<Args, Result>(
    procedure: Procedure<Args, Result>,
    args: Args,
    options?: CallOptions,
  ): Promise<Result> {
    checkOptions(options, CALL_NAMES);
    checkCredential(procedure.name, options);
    const time = new CallTime(procedure.name, options, this.rpc.timeoutMs);
    const captured = withCapturedArgs(procedure, args);
    return this.inSession(time, async (session) => {
      this.hasOpenBatch = false;
      try {
        return await session.call(captured, args, time);
      } catch (error) {
        // A call that is denied for a stale context was not executed, so it can be retried (RFC 2203 §5.3.3.3).
        if (!isForgotten(error)) throw error;
        return this.inSession(time, (next) => next.call(captured, args, time));
      }
    });
  }

  async send<Args>(procedure: Procedure<Args, unknown>, args: Args, options?: SendOptions): Promise<void> {
    checkOptions(options, SEND_NAMES);
    checkCredential(procedure.name, options);
    const time = new CallTime(procedure.name, {}, this.rpc.timeoutMs);
    const captured = withCapturedArgs(procedure, args);
    await this.inSession(time, (session) => {
      this.hasOpenBatch = true;
      return session.send(captured, args, time);
    });
  }

  /** Returns the authenticated name of the server, such as `nfs@server`. Establishes a context if there is none. */
  async peer(): Promise<string> {
    return (await this.established()).peer;
  }

  /**
   * Destroys the context on both sides. The underlying client stays open. If no call has followed the latest one-way
   * call, this first calls procedure 0, and rejects as that closing call does. If nobody awaits it, that is a warning.
   */
  close(): Promise<void> {
    return warnUnlessAwaited(this.confirmAndDestroy(), warnOfUnconfirmed);
  }

  private async confirmAndDestroy(): Promise<void> {
    if (this.starting.size > 0) await Promise.allSettled(this.starting);
    try {
      if (this.hasOpenBatch) await this.call(lastProcedure(this.options), undefined);
    } finally {
      this.discard();
      await this.destroyed;
    }
  }

  /** Calls `close()` at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Makes a call in a usable context. `close` waits until the call is queued in that context. */
  private async inSession<T>(time: CallTime, use: (session: GssSession) => Promise<T>): Promise<T> {
    const started = this.start(time, use);
    this.starting.add(started);
    const { outcome } = await started.finally(() => this.starting.delete(started));
    return outcome;
  }

  private async start<T>(
    time: CallTime,
    use: (session: GssSession) => Promise<T>,
  ): Promise<{ outcome: Promise<T> }> {
    const established = this.established();
    let session = await waitForSession(time, established);
    if (this.session === established && !session.isFresh) this.discard();
    if (this.session !== established) session = await waitForSession(time, this.established());
    return { outcome: use(session) };
  }

  private discard(): void {
    const { session } = this;
    if (session === undefined) return;
    this.session = undefined;
    // Close the session and ignore errors. If it was never established, the calls that needed it report the reason.
    this.destroyed = session.then((last) => last.close()).catch(() => {});
  }

  /** Returns the current session, and establishes one if necessary. Concurrent calls share the attempt. */
  private established(): Promise<GssSession> {
    if (this.session !== undefined) return this.session;
    const { prog, vers, initiate, protection = "privacy" } = this.options;
    const session = this.destroyed.then(() =>
      GssSession.establish(this.rpc, { prog, vers }, synchronous("initiate", initiate()), protection),
    );
    this.session = session;
    session.catch(() => {
      if (this.session === session) this.session = undefined;
    });
    return session;
  }
}

/**
 * Rejects a per-call credential for another identity. A call that is meant to run as another user must not run with the
 * permissions of this process's principal.
 */
function checkCredential(name: string, options: SendOptions | undefined): void {
  const credential = options?.credential;
  if (!credential || (credential.flavor === "sys" && credential.uid === process.geteuid?.())) return;
  throw new TypeError(
    `${name}: a GssCaller always calls as its own principal; omit the credential option, or use the underlying client`,
  );
}

/** Waits for a session within a call's timeout. Establishing continues after a timeout, as other calls may need it. */
function waitForSession(time: CallTime, session: Promise<GssSession>): Promise<GssSession> {
  return time.wait((resolve, reject) => {
    session.then(resolve, reject);
    return () => {};
  });
}
