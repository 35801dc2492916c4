import type { OpaqueAuth } from "./gen/rpc.ts";

/** The part of a call that says who makes it, and what the server answers to that. */
export interface CallCredential {
  /** The credential of calls with replies at this moment, as an encoded `opaque_auth`. */
  readonly encoded: Uint8Array;
  /** The credential of calls without replies. */
  readonly full: Uint8Array;
  /** The server has given out a short form of the credential, which it may forget. */
  readonly isShort: boolean;
  /** The server no longer knows the short form. */
  forgetShort(): void;
  /**
   * The verifier of a call, as an encoded `opaque_auth`.
   * @param header  the message up to the end of the credential
   */
  readonly sign?: (header: Uint8Array) => Uint8Array;
  /** `onVerifier` sees the verifiers of all accepted replies, even empty ones. */
  readonly expectsVerifier?: boolean;
  /** True for a call that the runtime makes on its own. Such a call neither closes nor confirms a batch. */
  readonly isControl?: boolean;
  /** Receives the errors with which the server rejects one-way calls. All calls of a security context share one function. */
  readonly onRejected?: (error: Error) => void;
  /** Looks at the verifier of a reply. If it throws, the call fails with that error. */
  onVerifier(verifier: OpaqueAuth): void;
}
