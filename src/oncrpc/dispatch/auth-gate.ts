import { logFor } from "../../base/debug-log.ts";
import { contain } from "../contain.ts";
import { AuthStat, type OpaqueAuth } from "../gen/rpc.ts";
import type { SecuredCall } from "../gss-context.ts";
import { isPromise } from "../late-result.ts";
import type { CallHeader } from "../message/call-header.ts";
import type { Credential } from "../procedure.ts";
import { type AuthAcceptance, type Authenticate, requireDecision } from "./authenticate.ts";
import { type CallOrigin, callBegan, callEnded, mustWaitForRoom } from "./call-origin.ts";
import { denyAuth } from "./refusals.ts";

const log = logFor("oncrpc:server");

/** The procedure that a {@link CallHeader} names. */
export type CalledProcedure = Pick<CallHeader, "xid" | "prog" | "vers" | "proc" | "argsStart">;

/** A call whose credential is passed to the `authenticate` hook. */
export interface IncomingCall {
  readonly called: CalledProcedure;
  readonly credential: Credential;
  readonly message: Uint8Array;
  readonly origin: CallOrigin;
  /** The RPCSEC_GSS verifier of the reply. It takes precedence over a verifier from the hook. */
  readonly verifier?: OpaqueAuth;
  readonly secured?: SecuredCall;
}

export interface AuthGateOwner {
  /** Executes a call that the hook has accepted. */
  admit(call: IncomingCall, credential: Credential, verifier: OpaqueAuth | undefined): void;
  /** Reports a call whose connection closed while the call waited for the hook. */
  drop(call: IncomingCall): void;
  /** Reports an error of the hook. */
  report(call: IncomingCall, error: unknown): void;
}

type Decision = AuthStat | AuthAcceptance;

/**
 * Runs the `authenticate` hook of a server. The hooks of several calls may run concurrently, but the calls of one
 * connection are admitted or denied in the order in which they arrived.
 */
export class AuthGate {
  private readonly authenticate: Authenticate;
  private readonly owner: AuthGateOwner;
  /** For each connection with waiting calls, a promise that resolves when the last of them has started. */
  private readonly queues = new WeakMap<CallOrigin, Promise<void>>();

  constructor(authenticate: Authenticate, owner: AuthGateOwner) {
    this.authenticate = authenticate;
    this.owner = owner;
  }

  receive(call: IncomingCall): void {
    const { origin } = call;
    const action = this.runHook(call);
    const previous = this.queues.get(origin);
    if (previous === undefined && !isPromise(action)) {
      action();
      return;
    }
    const counted = { messageBytes: call.message.length, origin, secured: call.secured };
    callBegan(counted);
    const started = Promise.all([action, previous]).then(async ([start]) => {
      if (mustWaitForRoom(origin)) await origin.room();
      if (this.queues.get(origin) === started) this.queues.delete(origin);
      if (origin.isOpen) contain(start, (error) => origin.fail(error));
      else this.owner.drop(call);
      callEnded(counted);
    });
    this.queues.set(origin, started);
  }

  /** Calls the hook, and returns a function that acts on its outcome. */
  private runHook(call: IncomingCall): (() => void) | Promise<() => void> {
    const { authenticate } = this;
    const { credential, secured } = call;
    const { prog, vers, proc } = call.called;
    const { kind: transport, peer, tls } = call.origin;
    const gss = secured === undefined ? {} : { gss: secured.identity };
    const decided = (decision: Decision) => () => this.apply(call, decision);
    const failed = (error: unknown) => () => this.hookFailed(call, error);
    try {
      const decision = authenticate({ credential, prog, vers, proc, transport, peer, tls, ...gss });
      return isPromise(decision) ? Promise.resolve(decision).then(decided, failed) : decided(decision);
    } catch (error) {
      return failed(error);
    }
  }

  private apply(call: IncomingCall, decision: Decision): void {
    try {
      requireDecision(decision);
    } catch (error) {
      this.hookFailed(call, error);
      return;
    }
    if (decision === AuthStat.AUTH_OK) this.owner.admit(call, call.credential, call.verifier);
    else if (typeof decision === "number") denyAuth(call.called.xid, decision, call.origin);
    else this.owner.admit(call, decision.credential, call.verifier ?? decision.verifier);
  }

  private hookFailed(call: IncomingCall, error: unknown): void {
    log("authenticating a call from %s failed: %O", call.origin.peer, error);
    denyAuth(call.called.xid, AuthStat.AUTH_FAILED, call.origin);
    this.owner.report(call, error);
  }
}
