import type { XdrReaderOptions } from "../../xdr/index.ts";
import type { OnConnectionError } from "../contain.ts";
import type { Dispatcher } from "../dispatch/dispatcher.ts";
import type { Credential, RpcCaller, RpcSender, TransportKind } from "../procedure.ts";
import type { TlsOffer } from "../tls/tls-offer.ts";
import type { TlsSession } from "../tls-session.ts";
import type { ServerLimits } from "./server-limits.ts";
import type { UnfinishedRecords } from "./unfinished-records.ts";
import type { UnreadReplies } from "./unread-replies.ts";

/** One connection that a server serves, as its program sees it. */
export interface RpcConnection {
  readonly kind: TransportKind;
  /** Address of the other side. */
  readonly peer: string;
  /** The TLS session around it; undefined: there is none, or not yet. */
  readonly tls: TlsSession | undefined;
  /** False once it is closed. */
  readonly isOpen: boolean;
  /** Calls what the other side serves on the same connection. */
  readonly caller: RpcCaller & RpcSender;
  /** Calls `listener` when the other side has ended. Returns a function that removes the listener. */
  onGone(listener: () => void): () => void;
  /** Reads no more calls; ends the connection when those in flight are answered. */
  finish(): void;
}

/** What a program may say about one connection that it hands to a server. */
export interface ServeOptions {
  /**
   * Who this side claims to be in the calls that it makes on the connection. Default: as
   * `RpcServerOptions.credential` says.
   */
  readonly credential?: Credential;
}

/** What the connections of a server share. */
export interface ServerConnectionOwner<Connection extends RpcConnection> {
  readonly dispatcher: Dispatcher;
  readonly limits: ServerLimits;
  readonly unfinished: UnfinishedRecords;
  readonly unread: UnreadReplies;
  /** undefined: a client that asks for TLS is told that there is none. */
  readonly tls: TlsOffer | undefined;
  /** How strictly results of callbacks are read. */
  readonly xdr: XdrReaderOptions | undefined;
  /** Who this side claims to be when it calls back; undefined: nobody. */
  readonly credential: Credential | undefined;
  /** Never throws. */
  readonly onError: OnConnectionError;
  /** Called once for each connection, when it is closed for whatever reason. */
  onClosed(connection: Connection): void;
}
