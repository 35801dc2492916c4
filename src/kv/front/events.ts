import type { KvResource } from "../gen/kv.ts";
import type { LimitSource } from "../protocol/limit-sources.ts";
import type { MemoryEvent } from "./monitor/memory-warnings.ts";
import type { ThrottleReason } from "./monitor/meters.ts";
import type { MemoryLimitEvent } from "./process-account.ts";

/** An event that concerns TLS certificates. See `--certs`. */
export type CertificateEvent =
  /** The certificate of this server or of its authority has expired, or will soon. */
  | {
      readonly kind: "certificateEnds";
      readonly file: string;
      readonly isAuthority: boolean;
      readonly day: string;
      readonly daysLeft: number;
    }
  /** A client uses a certificate that expires soon. */
  | {
      readonly kind: "clientCertificateEnds";
      readonly user: string;
      /** Whether it is a CA above the user's certificate that expires. */
      readonly isAuthority: boolean;
      readonly day: string;
      readonly daysLeft: number;
    }
  /** The certificate files were replaced, and the new certificates are now in use. */
  | { readonly kind: "certificatesRenewed"; readonly directory: string; readonly until: string }
  /** The new certificates are unusable, so the previous ones remain in use. */
  | { readonly kind: "certificatesUnfit"; readonly message: string }
  /** The cluster has permissions, but this server has no TLS, so it cannot identify any client. */
  | { readonly kind: "certificatesMissing" }
  /** An incoming connection was rejected because the caller's certificate is not accepted. */
  | { readonly kind: "callerNotTrusted"; readonly address: string; readonly message: string }
  /** A connection was closed, since the certificate of the other side is no longer valid. */
  | { readonly kind: "accessEnded"; readonly address: string; readonly message: string }
  /** Another server cannot be called, since one of the two does not accept the other's certificate. */
  | { readonly kind: "peerNotTrusted"; readonly address: string; readonly message: string };

/** An event at the client port that is logged for the operator. */
export type PortEvent =
  /** The server is listening on `address`. Other machines reach it at `advertised`. */
  | { readonly kind: "listening"; readonly address: string; readonly advertised: string }
  /** The name in `--host` resolves to a loopback address here, so other machines cannot connect. */
  | {
      readonly kind: "ownNameIsLoopback";
      readonly host: string;
      readonly ip: string;
      readonly advertised: string;
    }
  /** The name in `--http` resolves to a loopback address here, so other machines cannot connect. */
  | { readonly kind: "httpNameIsLoopback"; readonly host: string; readonly ip: string; readonly port: number }
  /**
   * The system lets this process open so few files that clients get fewer connections than
   * `--max-connections`.
   */
  | {
      readonly kind: "fewerConnections";
      readonly connections: number;
      readonly openFiles: number;
      readonly isHttp?: boolean;
    }
  /** An internal error in a handler. The caller received SYSTEM_ERR, and the server keeps running. */
  | {
      readonly kind: "callFailed";
      readonly procedure: string;
      readonly peer: string;
      readonly error: unknown;
    }
  /** An internal error has ended one connection, handshake or HTTP request. The server keeps running. */
  | { readonly kind: "connectionFailed"; readonly peer: string; readonly error: unknown }
  /** A client is being throttled. It is named by its user, if it has one, and its address. */
  | { readonly kind: "heavyClient"; readonly client: string; readonly reason: ThrottleReason }
  /** The server keeps refusing work at the limit of a resource. */
  | {
      readonly kind: "limitReached";
      readonly resource: KvResource;
      readonly limitSource?: LimitSource | undefined;
    }
  /** Follows `limitReached`, and names the client that holds most of the resource. */
  | { readonly kind: "largestHolder"; readonly resource: KvResource }
  /** The refusals that `limitReached` has reported have ended. */
  | { readonly kind: "limitCleared"; readonly resource: KvResource }
  | MemoryEvent
  | MemoryLimitEvent
  | CertificateEvent;
