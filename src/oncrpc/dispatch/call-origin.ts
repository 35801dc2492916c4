import type { XdrWriter } from "../../xdr/index.ts";
import type { CallReservation, ConnectionBudget } from "../connection-budget.ts";
import { synchronous } from "../contain.ts";
import type { OpaqueAuth } from "../gen/rpc.ts";
import type { GssIdentity, SecuredCall } from "../gss-context.ts";
import { isPromise } from "../late-result.ts";
import type { CredentialReader } from "../message/credential.ts";
import type {
  CallContext,
  CallObserver,
  Credential,
  RpcCaller,
  RpcSender,
  TransportKind,
} from "../procedure.ts";
import type { TlsSession } from "../tls-session.ts";

/** Where calls come from and their replies go to: a connection, say. */
export interface CallOrigin {
  readonly kind: TransportKind;
  /** Calls back over the same connection; undefined where there is none. */
  readonly caller: (RpcCaller & RpcSender) | undefined;
  /** Address of the caller, for logs. */
  readonly peer: string;
  readonly credentials: CredentialReader;
  /** The TLS session that calls come in; undefined: they come in plaintext. */
  readonly tls?: TlsSession | undefined;
  /** Begins TLS, after the reply to the probe that asked for it. undefined: TLS is not offered here. */
  readonly startTls?: (() => void) | undefined;
  /** Where replies are written. */
  readonly writer: XdrWriter;
  /** The most bytes in a reply, perhaps infinite. Instead of a larger reply the caller gets SYSTEM_ERR. */
  readonly replyLimitBytes: number;
  /** False: the caller is gone, and no reply can reach it. */
  readonly isOpen: boolean;
  /** False: too many earlier replies wait for the caller to read them. */
  readonly hasRoom: boolean;
  /**
   * Resolves when there is room for a reply again, or when the caller is gone. Call it only while there is no
   * room.
   */
  room(): Promise<void>;
  readonly budget?: ConnectionBudget | undefined;
  /** Whether the reply to a call that has waited can be written now. If not, use `deferReply`. */
  mayReply(call: Uint8Array): boolean;
  /** Calls `write` when the reply can be written, or when the caller is gone. It must not throw. */
  deferReply(write: () => void): void;
  /** Begins the message of a reply. Returns where it begins; truncating to there takes it back. */
  beginReply(): number;
  endReply(start: number): void;
  /** A handler returned a promise; {@link callEnded} follows when it is settled. */
  callBegan(): void;
  /** The reply to such a call was written, unless `isOpen` is false. */
  callEnded(): void;
  /**
   * Reports an error that nothing was prepared for, and ends the connection, or the call of a datagram. A reply that
   * was begun is not sent.
   */
  fail(error: unknown): void;
  /**
   * Calls `listener` when the caller has hung up, or ended its side. Returns a function that removes the
   * listener.
   */
  onGone(listener: () => void): () => void;
  /**
   * Exempts the connection from eviction, see `CallContext.keepConnection`. undefined: there is no
   * connection.
   */
  isKept?: boolean;
}

/** Where a call came from, and in which security context. */
interface CallPlace {
  readonly origin: CallOrigin;
  readonly secured?: SecuredCall | undefined;
}

/** A call is not answered at once: {@link callEnded} follows. */
export function callBegan({ origin, secured }: CallPlace): void {
  secured?.hold();
  origin.callBegan();
}

export function callEnded({ origin, secured }: CallPlace): void {
  try {
    secured?.release();
  } catch (error) {
    origin.fail(error);
  }
  origin.callEnded();
}

/** One call, while it is being answered. Handlers see it as a {@link CallContext}. */
export class ServedCall implements CallContext {
  readonly origin: CallOrigin;
  readonly xid: number;
  readonly credential: Credential;
  readonly message: Uint8Array;
  /** Where in `message` the arguments begin. */
  readonly argsStart: number;
  /** The verifier of the reply; undefined: AUTH_NONE. */
  readonly verifier: OpaqueAuth | undefined;
  /** undefined: it came without RPCSEC_GSS. */
  readonly secured: SecuredCall | undefined;
  reservation: CallReservation | undefined;
  private oneWay = false;
  private observer: CallObserver | undefined;
  private began = 0;

  constructor(
    origin: CallOrigin,
    xid: number,
    credential: Credential,
    message: Uint8Array,
    argsStart: number,
    verifier: OpaqueAuth | undefined,
    secured?: SecuredCall,
  ) {
    this.origin = origin;
    this.xid = xid;
    this.credential = credential;
    this.message = message;
    this.argsStart = argsStart;
    this.verifier = verifier;
    this.secured = secured;
  }

  get transport(): TransportKind {
    return this.origin.kind;
  }

  get tls(): TlsSession | undefined {
    return this.origin.tls;
  }

  get budget(): ConnectionBudget | undefined {
    return this.origin.budget;
  }

  get gss(): GssIdentity | undefined {
    return this.secured?.identity;
  }

  get caller(): (RpcCaller & RpcSender) | undefined {
    return this.origin.caller;
  }

  /** No reply is to be sent. */
  get isOneWay(): boolean {
    return this.oneWay;
  }

  get peer(): string {
    return this.origin.peer;
  }

  get argBytes(): Uint8Array {
    const { message, argsStart } = this;
    return new Uint8Array(message.buffer, message.byteOffset + argsStart, message.length - argsStart);
  }

  onGone(listener: () => void): () => void {
    return this.origin.onGone(listener);
  }

  keepConnection(): void {
    if (this.origin.isKept === false) this.origin.isKept = true;
  }

  noReply(): void {
    this.oneWay = true;
  }

  observe(observer: CallObserver): void {
    this.observer = observer;
    this.began = synchronous("observer.began", observer.began());
  }

  /**
   * Only the first report counts.
   * @param result  as `CallObserver.ended` gets it
   */
  ended(result: unknown, replyBytes?: number): void {
    const { observer, reservation } = this;
    this.observer = undefined;
    this.reservation = undefined;
    reservation?.release(replyBytes);
    const returned: unknown = observer?.ended(this.began, result, this);
    if (isPromise(returned)) returned.then(undefined, (error) => this.origin.fail(error));
  }
}
