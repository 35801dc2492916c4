import type { OpaqueAuth } from "./gen/rpc.ts";

/** The client's side of an authentication flavor. It supplies a call's credential and checks the reply's verifier. */
export interface CallCredential {
  /** The current credential for normal calls, as an encoded `opaque_auth`. It may be an AUTH_SHORT token. */
  readonly encoded: Uint8Array;
  /** The full encoded credential, never an AUTH_SHORT token. One-way calls use it. */
  readonly full: Uint8Array;
  /** Whether `encoded` is an AUTH_SHORT token, which the server may stop accepting at any time. */
  readonly isShort: boolean;
  /** Reverts to the full credential after the server has rejected the AUTH_SHORT token. */
  forgetShort?(): void;
  /**
   * Computes the verifier of a call, as an encoded `opaque_auth`.
   * @param header  the message up to the end of the credential
   */
  readonly sign?: (header: Uint8Array) => Uint8Array;
  /** If true, `onVerifier` is called for every accepted reply, even if its verifier is empty. */
  readonly expectsVerifier?: boolean;
  /** True for a call that the runtime makes on its own. It neither ends nor confirms a batch of one-way calls. */
  readonly isControl?: boolean;
  /** Receives the errors with which the server rejects one-way calls. All calls of a security context share one function. */
  readonly onRejected?: (error: Error) => void;
  /** Checks the verifier of a reply. If it throws, the call fails with that error. */
  onVerifier(verifier: OpaqueAuth): void;
}
