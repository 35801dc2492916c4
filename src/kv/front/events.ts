import type { ThrottleReason } from "./monitor/meters.ts";

/** What concerns certificates, see `--certs`. */
export type CertificateEvent =
  /** The certificate of this server or of its authority has expired, or will soon. */
  | {
      readonly kind: "certificateEnds";
      readonly file: string;
      readonly day: string;
      readonly daysLeft: number;
    }
  /** The certificates were replaced, and serve from now on. */
  | { readonly kind: "certificatesRenewed"; readonly directory: string; readonly until: string }
  /** The new certificates are unusable, so the previous ones remain in use. */
  | { readonly kind: "certificatesUnfit"; readonly message: string }
  /** The cluster has permissions, but this server has no TLS, so it cannot identify any client. */
  | { readonly kind: "certificatesMissing" }
  /** Somebody wants to call this server whose certificate is not accepted. */
  | { readonly kind: "callerNotTrusted"; readonly address: string; readonly message: string }
  /** A connection was closed, since the certificate of the other side is no longer valid. */
  | { readonly kind: "accessEnded"; readonly address: string; readonly message: string }
  /** Another server cannot be called, since one of the two does not accept the other's certificate. */
  | { readonly kind: "peerNotTrusted"; readonly address: string; readonly message: string };

/** What happens at the clients' port that the operator should know. */
export type PortEvent =
  /** On its own address, and under which the others reach it. */
  | { readonly kind: "listening"; readonly address: string; readonly advertised: string }
  /** `--host` is a name that other machines may know, and leads to this loopback address. */
  | {
      readonly kind: "ownNameIsLoopback";
      readonly host: string;
      readonly ip: string;
      readonly advertised: string;
    }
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
  /** A fault in the program: the caller was answered SYSTEM_ERR, the server goes on. */
  | {
      readonly kind: "callFailed";
      readonly procedure: string;
      readonly peer: string;
      readonly error: unknown;
    }
  /** A fault in the program has ended one connection, handshake or HTTP request; the server goes on. */
  | { readonly kind: "connectionFailed"; readonly peer: string; readonly error: unknown }
  /** A client is being throttled. It is named by its user, if it has one, and its address. */
  | { readonly kind: "heavyClient"; readonly client: string; readonly reason: ThrottleReason }
  | CertificateEvent;
