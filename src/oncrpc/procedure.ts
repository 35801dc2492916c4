import type { OptionNames } from "../base/options.ts";
import type { Codec } from "../xdr/index.ts";
import type { HostPort } from "./address.ts";
import type { CallCredential } from "./call-credential.ts";
import type { CallReservation, ConnectionBudget } from "./connection-budget.ts";
import type { GssIdentity } from "./gss-context.ts";
import type { TlsSession } from "./tls-session.ts";

/**
 * Describes a remote procedure: its numbers and the codecs of its arguments and result. `rpcgen-ts` generates
 * these objects.
 */
export interface Procedure<Args, Result> {
  readonly name: string;
  readonly prog: number;
  readonly vers: number;
  readonly proc: number;
  readonly args: Codec<Args>;
  readonly result: Codec<Result>;
}

/** Options for a one-way call. */
export interface SendOptions {
  /** The credential for this call. Default: the credential of the client or connection. */
  readonly credential?: Credential | undefined;
  /** The signed RPCSEC_GSS credential for this one call. It overrides `credential`. @internal */
  readonly secured?: CallCredential | undefined;
}

export const SEND_NAMES: OptionNames<SendOptions> = { credential: "value", secured: "internal" };

/** Options of one call. */
export interface CallOptions extends SendOptions {
  /** The call fails with `RpcTimeoutError` if no reply comes within this time. */
  readonly timeoutMs?: number | undefined;
  /** Aborting it cancels the call: the promise rejects at once, and a late reply is dropped. */
  readonly signal?: AbortSignal | undefined;
}

export const CALL_NAMES: OptionNames<CallOptions> = { timeoutMs: "value", signal: "value", ...SEND_NAMES };

/** An object that can make calls. The generated client classes are built on this interface. */
export interface RpcCaller {
  /** The default timeout for calls, if it is known. */
  readonly timeoutMs?: number | undefined;
  call<Args, Result>(procedure: Procedure<Args, Result>, args: Args, options?: CallOptions): Promise<Result>;
}

/** An object that can make one-way calls. */
export interface RpcSender {
  /**
   * Makes a one-way call, which gets no reply (batching, RFC 5531 §8.4.1). The server's handler should call
   * {@link CallContext.noReply}.
   *
   * On a stream, the next normal call or the client's `close` ends the batch. It succeeds only if the server has received all the
   * one-way calls and has replied to none of them with an error. Over UDP, nothing is confirmed.
   *
   * @returns a promise that resolves when the call is buffered. If the buffer is full, it first waits for the peer
   *   to read.
   */
  send<Args>(procedure: Procedure<Args, unknown>, args: Args, options?: SendOptions): Promise<void>;
}

/**
 * The transport of a call. `stream` is a stream that the program passed to `RpcServer.serve`. Callers on a
 * Unix-domain socket have no address; the permissions of the socket file decide who can connect.
 */
export type TransportKind = "tcp" | "udp" | "unix" | "stream";

/** Information about the call that a handler is executing. */
export interface CallContext {
  readonly transport: TransportKind;
  /** Address of the caller, for logs, for example `127.0.0.1:40112`. */
  readonly peer: string;
  /** The caller's IP address and port. It is undefined unless the transport is TCP or UDP. */
  readonly remote: HostPort | undefined;
  /**
   * Aborts if the caller goes away before the call is answered, as described for {@link onGone}. Pass it to work that
   * only produces the reply. It never aborts after {@link noReply}, because nobody waits for a one-way call.
   */
  readonly signal: AbortSignal;
  /** The TLS session of the call, which identifies the caller's host. It is undefined for a plaintext call. */
  readonly tls: TlsSession | undefined;
  readonly xid: number;
  /**
   * The credential that the caller sent, or its replacement from `RpcServerOptions.authenticate`. The runtime does
   * not verify it.
   */
  readonly credential: Credential;
  /** The identity that RPCSEC_GSS has authenticated, or undefined if the call did not use RPCSEC_GSS. */
  readonly gss?: GssIdentity | undefined;
  /**
   * Makes calls back to the client on the same connection, as in RFC 8167. Calls in flight fail when the
   * connection ends. It is undefined over UDP.
   */
  readonly caller: (RpcCaller & RpcSender) | undefined;
  /** The encoded arguments. This view is valid only until the handler returns or first awaits. */
  readonly argBytes: Uint8Array;
  /**
   * Calls `listener` when the caller disconnects or closes its sending side; the server cannot distinguish the
   * two. A long-running handler can use this to return early. Over UDP, the listener is called only when a closing
   * server abandons the call. Returns a function that removes the listener.
   */
  onGone(listener: () => void): () => void;
  /**
   * Exempts the caller's connection from eviction and from the connection limit. Use it for callers that the
   * server itself depends on. See `ServerLimits.guestsLimit`.
   */
  keepConnection?(): void;
  /** Marks the call as one-way (see {@link RpcSender}). No reply is sent, whatever the handler returns or throws. */
  noReply(): void;
  /**
   * Reports the outcome of the call to an observer.
   * @internal
   */
  observe?(observer: CallObserver): void;
  /**
   * The whole call, as it arrived.
   * @internal
   */
  readonly message?: Uint8Array;
  /**
   * The budget of the caller's connection, if the server has budgets.
   * @internal
   */
  readonly budget?: ConnectionBudget | undefined;
  /** The resources that a handler has reserved for this call. They are released when the call ends. @internal */
  reservation?: CallReservation | undefined;
}

/** Observes the start and end of calls. Its state for a call is a single number, to avoid an allocation per call. */
export interface CallObserver {
  /** Called when the observation of a call starts. The returned value, such as a time, is passed to `ended`. */
  began(): number;
  /** Called when the call ends. `result` is its result, possibly as XDR bytes, or an {@link Unanswered} reason. */
  ended(began: number, result: unknown, context: CallContext): void;
}

/** Why there was no result: the handler refused the call or failed, or the caller had gone. */
export const Unanswered = { REFUSED: "refused", FAILED: "failed", GONE: "gone" } as const;
export type Unanswered = (typeof Unanswered)[keyof typeof Unanswered];

/** The identity that a caller claims (RFC 5531 §8.2). */
export type Credential =
  | { readonly flavor: "none" }
  | {
      readonly flavor: "sys";
      readonly stamp: number;
      readonly machineName: string;
      readonly uid: number;
      readonly gid: number;
      readonly gids: readonly number[];
    }
  /** A token that the server issued to replace an AUTH_SYS credential (RFC 5531 appendix A). */
  | { readonly flavor: "short"; readonly body: Uint8Array }
  /** Any other flavor. Only `RpcServerOptions.authenticate` can interpret it. */
  | { readonly flavor: "other"; readonly number: number; readonly body: Uint8Array };

/** Implements one procedure. If it throws, the caller receives SYSTEM_ERR and the error goes to `onHandlerError`. */
export type Handler<Args, Result> = (args: Args, context: CallContext) => Result | Promise<Result>;

/** One row of the dispatch table. */
export interface ServiceProcedure<Args, Result> {
  readonly procedure: Procedure<Args, Result>;
  /**
   * The method of `RpcService.handlers` that `handler` calls. If the method is missing, the server returns
   * PROC_UNAVAIL.
   */
  readonly method?: string | undefined;
  readonly handler: Handler<Args, Result>;
}

/** The procedures of one version of a program, indexed by procedure number. Pass it to `RpcServer`. */
export interface RpcService {
  readonly name: string;
  readonly prog: number;
  readonly vers: number;
  /** The object that implements the procedures. It may omit some of them. */
  readonly handlers?: object;
  // biome-ignore lint/suspicious/noExplicitAny: the rows differ in their types; each is consistent in itself
  readonly procedures: ReadonlyMap<number, ServiceProcedure<any, any>>;
}
