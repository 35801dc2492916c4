import type { Codec } from "../xdr/index.ts";
import type { CallCredential } from "./call-credential.ts";
import type { GssIdentity } from "./gss-context.ts";
import type { TlsSession } from "./tls-session.ts";

/**
 * One remote procedure, as `rpcgen-ts` makes it from a `.x` file: its number and its argument and result
 * types.
 */
export interface Procedure<Args, Result> {
  readonly name: string;
  readonly prog: number;
  readonly vers: number;
  readonly proc: number;
  readonly args: Codec<Args>;
  readonly result: Codec<Result>;
}

/** Options of one call without a reply. */
export interface SendOptions {
  /** Who the caller claims to be in this call. Default: what the client, or the connection, was made with. */
  readonly credential?: Credential;
  /**
   * Takes the place of `credential` where each call needs one of its own.
   * @internal
   */
  readonly secured?: CallCredential;
}

/** Options of one call. */
export interface CallOptions extends SendOptions {
  /** The call fails with `RpcTimeoutError` if no reply comes within this time. */
  readonly timeoutMs?: number;
  /** Aborting it cancels the call: the promise rejects at once, and a late reply is dropped. */
  readonly signal?: AbortSignal;
}

/** Anything that can carry out calls; what the generated client classes are built on. */
export interface RpcCaller {
  /** Of calls that do not set one, if it is known. */
  readonly timeoutMs?: number | undefined;
  call<Args, Result>(procedure: Procedure<Args, Result>, args: Args, options?: CallOptions): Promise<Result>;
}

/** Anything that can make calls without a reply. */
export interface RpcSender {
  /**
   * Makes a call that gets no reply (batching, RFC 5531 §8.4.1), so nobody knows whether it was carried out.
   * The server's handler must know that it is one (see {@link CallContext.noReply}); a reply that comes
   * nevertheless is dropped.
   *
   * @returns when the call is on its way, or waits in memory for the server to read
   */
  send<Args>(procedure: Procedure<Args, unknown>, args: Args, options?: SendOptions): Promise<void>;
}

/**
 * The transport of a call. `stream`: a stream that the program itself has handed to `RpcServer.serve`.
 * A Unix-domain socket has no address; who may connect is a matter of its file's permissions.
 */
export type TransportKind = "tcp" | "udp" | "unix" | "stream";

/** What a handler knows of the call it answers. */
export interface CallContext {
  readonly transport: TransportKind;
  /** Address of the caller, for logs, for example `127.0.0.1:40112`. */
  readonly peer: string;
  /**
   * The TLS session that the call came in, and with it who the caller's host is; undefined: it came in
   * plaintext.
   */
  readonly tls: TlsSession | undefined;
  readonly xid: number;
  /**
   * The claim that came with the call, or what `RpcServerOptions.authenticate` made of it. A claim is not a
   * proof.
   */
  readonly credential: Credential;
  /** Who the caller has proven to be by RPCSEC_GSS; undefined: the call came without. */
  readonly gss?: GssIdentity | undefined;
  /**
   * Calls back: to what the caller serves on the same connection (in the manner of RFC 8167). Calls in flight
   * fail when the connection ends. undefined over UDP.
   */
  readonly caller: (RpcCaller & RpcSender) | undefined;
  /** The arguments as they came, before decoding; a view that is valid until the handler first returns. */
  readonly argBytes: Uint8Array;
  /**
   * Calls `listener` when the caller has hung up, or ended its side of the connection, which looks the same:
   * most likely nobody waits for the result any more. For calls that wait for long, which should then return
   * early. Over UDP nobody hangs up: it is called only when the server closes without waiting for the call
   * any longer. Returns a function that removes the listener.
   */
  onGone(listener: () => void): () => void;
  /**
   * From now on the caller's connection never has to make room for others, and counts towards no limit. This
   * is for callers that the server itself depends on. See `ServerLimits.guestsLimit`.
   */
  keepConnection?(): void;
  /**
   * The caller waits for no reply (see {@link RpcSender}): none is sent, whatever the handler returns or
   * throws.
   */
  noReply(): void;
  /**
   * Reports the outcome of the call to an observer.
   * @internal
   */
  observe?(observer: CallObserver): void;
}

/** An observer sees very many calls, so it is passed numbers to avoid an allocation per call. */
export interface CallObserver {
  /** The returned value, such as a time, is passed to `ended`. */
  began(): number;
  /** @param result  what was answered, as bytes if that is its form; or an {@link Unanswered} */
  ended(began: number, result: unknown, context: CallContext): void;
}

/** Why there was no result: the handler refused the call or failed, or the caller had gone. */
export const Unanswered = { REFUSED: "refused", FAILED: "failed", GONE: "gone" } as const;
export type Unanswered = (typeof Unanswered)[keyof typeof Unanswered];

/** Who a caller says it is (RFC 5531 §8.2). */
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
  /** What a server gave the caller to use in place of an AUTH_SYS credential (RFC 5531 appendix A). */
  | { readonly flavor: "short"; readonly body: Uint8Array }
  /** Any other; only `RpcServerOptions.authenticate` can tell what it means. */
  | { readonly flavor: "other"; readonly number: number; readonly body: Uint8Array };

/** Answers one procedure. If it throws, the caller gets SYSTEM_ERR, and the log a line. */
export type Handler<Args, Result> = (args: Args, context: CallContext) => Result | Promise<Result>;

/** One row of the dispatch table. */
export interface ServiceProcedure<Args, Result> {
  readonly procedure: Procedure<Args, Result>;
  /**
   * The method of `RpcService.handlers` that `handler` cannot do without. Callers are told PROC_UNAVAIL where
   * it is missing.
   */
  readonly method?: string | undefined;
  readonly handler: Handler<Args, Result>;
}

/** All procedures of one version of one program, indexed by procedure number; what a server dispatches on. */
export interface RpcService {
  readonly name: string;
  readonly prog: number;
  readonly vers: number;
  /** What answers the procedures; it need not have a method for each. */
  readonly handlers?: object;
  // biome-ignore lint/suspicious/noExplicitAny: the rows differ in their types; each is consistent in itself
  readonly procedures: ReadonlyMap<number, ServiceProcedure<any, any>>;
}
