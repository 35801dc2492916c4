import type { OptionNames } from "../../base/options.ts";
import type { XdrReaderOptions } from "../../xdr/index.ts";
import type { ConnectionBudget } from "../connection-budget.ts";
import type { OnConnectionError } from "../contain.ts";
import type { Dispatcher } from "../dispatch/dispatcher.ts";
import type { OnDroppedCall } from "../dropped-calls.ts";
import type { Credential, RpcCaller, RpcSender, TransportKind } from "../procedure.ts";
import type { TlsOffer } from "../tls/tls-offer.ts";
import type { TlsSession } from "../tls-session.ts";
import type { InFlightMemory } from "./in-flight-memory.ts";
import type { OutputBuffers } from "./output-buffers.ts";
import type { ServerLimits } from "./server-limits.ts";
import type { UnfinishedRecords } from "./unfinished-records.ts";
import type { UnreadReplies } from "./unread-replies.ts";

/** A connection that an `RpcServer` is serving. */
export interface RpcConnection {
  readonly kind: TransportKind;
  /** The address of the peer. */
  readonly peer: string;
  /** The TLS session, or undefined while the connection uses plaintext. */
  readonly tls: TlsSession | undefined;
  /** False once the connection is closed. */
  readonly isOpen: boolean;
  /**
   * Whether a handler has called `keepConnection`.
   * @internal
   */
  readonly isKept?: boolean;
  /** Makes calls to the peer on this connection. */
  readonly caller: RpcCaller & RpcSender;
  /**
   * Calls `listener` when the peer disconnects or closes its sending side. Returns a function that removes the
   * listener.
   */
  onGone(listener: () => void): () => void;
  /**
   * Stops accepting calls. The connection closes once the calls in flight are answered and all output is
   * delivered.
   */
  finish(): void;
}

/** Options for one connection that is passed to `RpcServer.serve`. */
export interface ServeOptions {
  /** The credential for outgoing calls on this connection. Default: `RpcServerOptions.credential`. */
  readonly credential?: Credential | undefined;
}

export const SERVE_NAMES: OptionNames<ServeOptions> = { credential: "value" };

/** Creates the budget of a new connection. The budget calls `resume` when a throttled connection may continue. */
export type BudgetFactory = (
  connection: RpcConnection,
  resume: () => void,
  unread: UnreadReplies,
) => ConnectionBudget;

/** The memory that all connections of a server share. */
export interface SharedMemory {
  readonly unfinished: UnfinishedRecords;
  readonly inFlight: InFlightMemory;
  readonly unread: UnreadReplies;
  readonly outputBuffers: OutputBuffers;
}

/** The state and settings that all connections of a server share. */
export interface ServerConnectionOwner<Connection extends RpcConnection> extends SharedMemory {
  readonly dispatcher: Dispatcher;
  readonly limits: ServerLimits;
  readonly budgetFor: BudgetFactory;
  /** The server's TLS support, or undefined if it does not offer TLS. */
  readonly tls: TlsOffer | undefined;
  /** Options for decoding the results of callbacks. */
  readonly xdr: XdrReaderOptions | undefined;
  /** The credential for callbacks to the client, or undefined for AUTH_NONE. */
  readonly credential: Credential | undefined;
  /** Whether an idle connection that finishes waits for its peer if replies may still be in transit. */
  readonly awaitsDelivery: boolean;
  /** Reports an unexpected exception. It never throws. */
  readonly onError: OnConnectionError;
  /** Reports a call that was not executed or not answered. It never throws. */
  readonly onDroppedCall: OnDroppedCall;
  /** Makes the server's `close` wait until the returned function is called, or `closeTimeoutMs` has passed. */
  delayClose(connection: Connection): () => void;
  /** Called once for each connection, when it is closed for whatever reason. */
  onClosed(connection: Connection): void;
}
