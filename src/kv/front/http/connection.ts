import type { IncomingMessage, ServerResponse } from "node:http";
import { TLSSocket } from "node:tls";
import { formatAddress } from "../../../oncrpc/address.ts";
import type { TlsSession } from "../../../oncrpc/tls-session.ts";
import { fingerprintsOf } from "../../platform/certs/chain.ts";
import type { Naming } from "../../platform/certs/identity.ts";
import { HttpActivity } from "../monitor/client-activity.ts";
import { clientName } from "../monitor/client-name.ts";
import type { Monitor } from "../monitor/monitor.ts";
import type { PartWriter } from "./part-writer.ts";
import { Pipeline } from "./pipeline.ts";
import { Problem } from "./problem.ts";

export type Socket = IncomingMessage["socket"];

/** A connection that has sent at least one request. */
export class HttpConnection {
  readonly socket: Socket;
  /** The client's IP address. */
  readonly address: string;
  /** The client's IP address and port. */
  readonly peer: string;
  /** Identifies the caller. It is the same for all connections from one address with the same certificate chain. */
  readonly caller: string;
  /** The user and the address, which share one part of each limit. It stays the same while the connection is open. */
  readonly name: string;
  readonly tls: TlsSession | undefined;
  readonly activity: HttpActivity;
  readonly pipeline: Pipeline = new Pipeline();
  /** The responses that have not been sent completely, oldest first. */
  readonly unsent: ServerResponse[] = [];
  /** An event stream is open, so a later request would never get its response. */
  hasStream: boolean = false;
  /** A response has announced the end of the connection, so later requests must not run (RFC 9112 §9.6). */
  isClosing: boolean = false;
  /** The time from which the client must reconnect, or undefined if it has no certificate. See `reconnectAtMs`. */
  reconnectAtMs: number | undefined;
  /** A body has waited for room and has a timeout of its own, so Node's timeout for the request does not apply. */
  timesOwnUpload: boolean = false;
  /** The client has announced a large body over TLS. */
  hasUploaded: boolean = false;
  /** The bytes that have been sent in parts over TLS. */
  partsBytes: number = 0;
  readonly writer: PartWriter;
  /** Protects this connection from eviction. See `NewestConnections.keep`. */
  readonly keep: () => (() => void) | undefined;

  constructor(
    socket: Socket,
    naming: Naming | undefined,
    writer: PartWriter,
    keep: (peer: string, caller: string) => (() => void) | undefined,
  ) {
    // Lift the limit on listeners, because each pipelined request listens for the end of the connection.
    this.socket = socket.setMaxListeners(0);
    this.address = socket.remoteAddress ?? "unknown";
    this.peer = peerOf(socket);
    this.tls = socket instanceof TLSSocket ? sessionOf(socket) : undefined;
    this.caller = `${this.address} ${this.tls?.peerCertificate && fingerprintsOf(this.tls.peerCertificate)}`;
    this.activity = new HttpActivity(socket);
    this.name = clientName(this, naming);
    this.writer = writer;
    this.keep = () => keep(this.peer, this.name);
  }
}

/** @throws Problem if a TLS client has no certificate, or its certificate has expired or was revoked */
export function requireTrusted(tls: TlsSession | undefined, trust: Pick<Monitor, "lapseOf">): void {
  if (tls === undefined) return;
  if (tls.peerCertificate === undefined)
    throw untrusted(
      "a client certificate signed by the servers' ca.crt is required, and it must not have expired; create one with kv_client cert client",
    );
  const lapse = trust.lapseOf(tls.peerCertificate);
  if (lapse !== undefined) throw untrusted(`this client is no longer accepted: ${lapse}`);
}

/** The response closes the connection, because the client can present another certificate only on a new connection. */
function untrusted(detail: string): Problem {
  return new Problem("DENIED", detail, { headers: { connection: "close" } });
}

/** Returns the remote address and port, which are the same for a TLS socket and its underlying TCP socket. */
export function peerOf({ remoteAddress = "unknown", remotePort = 0 }: Socket): string {
  return formatAddress(remoteAddress, remotePort);
}

/**
 * Describes a socket's TLS session. Call it once per connection, because Node returns the intermediate certificates
 * only once. In a resumed session, `authorized` is true even if the client never presented a certificate.
 */
function sessionOf(socket: TLSSocket): TlsSession {
  const peerCertificate = socket.authorized ? socket.getPeerX509Certificate() : undefined;
  return {
    protocol: socket.getProtocol() ?? "",
    cipher: socket.getCipher()?.standardName ?? "",
    peerCertificate,
  };
}
