import { brandErrors } from "../base/brand-errors.ts";

/** The result of one step in establishing a security context. */
export interface GssStep {
  /** The token to send to the peer, or undefined if the peer needs no further token. */
  readonly token: Uint8Array | undefined;
  /** The context can be used. */
  readonly isEstablished: boolean;
}

/**
 * One side of a GSS-API security context (RFC 2743), for RPCSEC_GSS. The implementation chooses the mechanism,
 * such as Kerberos, and the identity to authenticate as.
 *
 * Methods report failure by throwing, preferably a {@link GssError}.
 */
export interface GssContext {
  /**
   * Processes the peer's next token and returns the response (GSS_Init_sec_context or GSS_Accept_sec_context).
   * @param token  undefined in the initiator's first step
   */
  step(token: Uint8Array | undefined): GssStep | Promise<GssStep>;
  /**
   * The authenticated name of the peer, such as `alice@EXAMPLE.COM`. It is available once the context is
   * established.
   */
  readonly peer: string;
  /**
   * The time at which the peer's credential expires, comparable with `Date.now()`, or undefined if it never
   * expires. It is available once the context is established. After this time a server rejects calls that use the
   * context.
   */
  readonly expiresAtMs?: number | undefined;
  /** The checksum of a message (GSS_GetMIC). */
  getMic(message: Uint8Array): Uint8Array;
  /** Throws unless `mic` is the other side's checksum of the message (GSS_VerifyMIC). */
  verifyMic(message: Uint8Array, mic: Uint8Array): void;
  /** Encrypts a message (GSS_Wrap, with confidentiality). */
  wrap(message: Uint8Array): Uint8Array;
  /** Decrypts a message from the peer (GSS_Unwrap). Also throws if the message was not encrypted. */
  unwrap(wrapped: Uint8Array): Uint8Array;
  /** Frees the context. No method is called afterwards. */
  close(): void;
}

/** The names of the GSS-API routine errors, in the order of their codes, starting at 1 (RFC 2744 §3.9.1). */
const ROUTINE_ERRORS =
  `BAD_MECH BAD_NAME BAD_NAMETYPE BAD_BINDINGS BAD_STATUS BAD_MIC NO_CRED NO_CONTEXT DEFECTIVE_TOKEN
  DEFECTIVE_CREDENTIAL CREDENTIALS_EXPIRED CONTEXT_EXPIRED FAILURE BAD_QOP UNAUTHORIZED UNAVAILABLE`.split(
    /\s+/,
  );

/** An error from a GSS-API library. Its two status codes are sent to the peer during context creation. */
export class GssError extends Error {
  override readonly name: string = "GssError";
  /** The name of the error in `major`, such as `GSS_S_NO_CRED`. Stable: programs may switch on it. */
  readonly code: string;
  readonly major: number;
  readonly minor: number;

  constructor(message: string, major: number, minor: number = 0) {
    super(message);
    this.code = `GSS_S_${ROUTINE_ERRORS[((major >>> 16) & 0xff) - 1] ?? "FAILURE"}`;
    this.major = major;
    this.minor = minor;
  }
}

brandErrors({ GssError });

/**
 * The level of protection for calls (RFC 2203 §5.3.2). `none` signs only the header, which authenticates the
 * caller. `integrity` also signs the arguments and results. `privacy` also encrypts them.
 */
export type GssProtection = "none" | "integrity" | "privacy";

/** The authenticated caller, and how the call was protected. */
export interface GssIdentity {
  /** For example `alice@EXAMPLE.COM`. */
  readonly principal: string;
  readonly protection: GssProtection;
}

/** The server's view of one RPCSEC_GSS call: the caller's identity, and the means to protect the reply. */
export interface SecuredCall {
  readonly identity: GssIdentity;
  /** Signs or encrypts the encoded results, as the call's protection level requires. */
  readonly seal: (results: Uint8Array) => Uint8Array;
  /** Keeps the security context open until {@link release}, for a reply that is sent asynchronously. */
  readonly hold: () => void;
  readonly release: () => void;
}
