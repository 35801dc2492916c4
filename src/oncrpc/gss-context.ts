/** What one side of a security context does next. */
export interface GssStep {
  /** The token for the other side; undefined: the other side needs no more. */
  readonly token: Uint8Array | undefined;
  /** The context can be used. */
  readonly isEstablished: boolean;
}

/**
 * One side of a GSS-API security context (RFC 2743), for RPCSEC_GSS. An implementation decides on the
 * mechanism, Kerberos for example, and on whom to speak for.
 *
 * Methods that fail throw, if possible a {@link GssError}.
 */
export interface GssContext {
  /**
   * Takes the next token of the other side, and gives that of this one (GSS_Init_sec_context,
   * GSS_Accept_sec_context).
   * @param token  undefined: the side that initiates begins
   */
  step(token: Uint8Array | undefined): GssStep | Promise<GssStep>;
  /**
   * Who the other side has proven to be, for example `alice@EXAMPLE.COM`; known when the context is
   * established.
   */
  readonly peer: string;
  /**
   * When the peer's credential (such as a Kerberos ticket) expires, on the clock of `Date.now()`; known when
   * the context is established. A server takes no calls in the context from then on. undefined: never.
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
  /** Frees its memory. It is not used afterwards. */
  close(): void;
}

/** From 1 on, RFC 2744 §3.9.1. */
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

/**
 * How calls are protected (RFC 2203 §5.3.2). `none`: only their headers are, so that nobody else can call in
 * the caller's name; `integrity`: arguments and results, too, cannot be changed on the way; `privacy`: nor
 * read.
 */
export type GssProtection = "none" | "integrity" | "privacy";

/** The authenticated caller, and how the call was protected. */
export interface GssIdentity {
  /** For example `alice@EXAMPLE.COM`. */
  readonly principal: string;
  readonly protection: GssProtection;
}

/** What the handler of a call, and its reply, need of its security context. */
export interface SecuredCall {
  readonly identity: GssIdentity;
  /** Protects the XDR form of the results. */
  readonly seal: (results: Uint8Array) => Uint8Array;
  /** The reply comes later, and needs the context until {@link release}. */
  readonly hold: () => void;
  readonly release: () => void;
}
