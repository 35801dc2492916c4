import type { X509Certificate } from "node:crypto";
import type { Duplex } from "node:stream";
import type { TLSSocket } from "node:tls";

/** Describes the TLS session of a connection (RFC 9289). */
export interface TlsSession {
  /** Always `TLSv1.3`, because RFC 9289 §5 forbids older versions. */
  readonly protocol: string;
  /** For example `TLS_AES_256_GCM_SHA384`. */
  readonly cipher: string;
  /**
   * The peer's verified certificate, or undefined if a client presented none. It is also undefined if
   * `rejectUnauthorized: false` let an invalid certificate pass. It identifies a host rather than a user (RFC 9289
   * §4.2), by its issuer and serial number (§5.2.1). If the subject is empty, `subject` is undefined,
   * although Node's types declare a string.
   */
  readonly peerCertificate: X509Certificate | undefined;
}

/**
 * The outcome of TLS negotiation on a connection. RFC 9289 §6.1 requires a record of it, since a fallback to
 * plaintext would otherwise go unnoticed.
 */
export type TlsOutcome =
  | { readonly outcome: "secured"; readonly peer: string; readonly session: TlsSession }
  /** The connection uses plaintext, because one side did not request or offer TLS. */
  | { readonly outcome: "plaintext"; readonly peer: string; readonly reason: string }
  /**
   * The connection failed. `code` is the error code from OpenSSL, Node or the operating system, if any, such as
   * `CERT_HAS_EXPIRED`.
   */
  | { readonly outcome: "failed"; readonly peer: string; readonly reason: string; readonly code?: string };

/** Receives the outcome of a TLS handshake. Exactly one method is called, once and asynchronously. */
export interface TlsUpgradeEvents {
  /**
   * @param secured  the TLS stream that replaces the plain stream. This method must attach its listeners before it
   *   returns.
   */
  onSecured(secured: Duplex, session: TlsSession): void;
  onFailed(error: Error): void;
}

/** Performs one side of a TLS handshake. No other code may read or write `plain` from then on. */
export type TlsUpgrade = (plain: Duplex, events: TlsUpgradeEvents) => void;

/** The first byte of a TLS handshake record, such as a ClientHello (RFC 8446 §5.1, ContentType handshake). */
export const TLS_HANDSHAKE_BYTE = 0x16;

/** The ALPN protocol identifier of RPC (RFC 9289 §7.2). */
export const ALPN_SUNRPC = "sunrpc";

/**
 * Whether the peer must announce RPC by ALPN. RFC 9289 §5 requires this of both sides, but some
 * implementations omit it (oncrpc4j). `optional`: a peer without ALPN is accepted; one that announces another
 * protocol never is.
 */
export type AlpnRule = "required" | "optional";

/** The oldest TLS version that may be negotiated (RFC 9289 §5). */
export const TLS_VERSION_MIN = "TLSv1.3";

/** Describes the session of a socket whose handshake is done. A certificate that failed verification is left out. */
export function tlsSessionOf(socket: TLSSocket): TlsSession {
  return {
    protocol: socket.getProtocol() ?? "unknown",
    cipher: socket.getCipher().name,
    peerCertificate: socket.authorized ? socket.getPeerX509Certificate() : undefined,
  };
}
