/** What is wrong with a certificate, by the code that OpenSSL or Node gives it. */
const CERTIFICATE_PROBLEMS: Readonly<Record<string, string>> = {
  CERT_HAS_EXPIRED: "it has expired",
  CERT_NOT_YET_VALID: "it is not valid yet",
  CERT_REVOKED: "it was revoked",
  CERT_SIGNATURE_FAILURE: "its signature is invalid",
  CERT_CHAIN_TOO_LONG: "its certificate chain is too long",
  CRL_HAS_EXPIRED: "the revocation list in the crl option has expired",
  CRL_NOT_YET_VALID: "the revocation list in the crl option is not valid yet",
  CRL_SIGNATURE_FAILURE: "the revocation list in the crl option has an invalid signature",
  DEPTH_ZERO_SELF_SIGNED_CERT: "it is self-signed",
  ERR_TLS_CERT_ALTNAME_INVALID: "it is for another host",
  INVALID_CA: "its issuer is not a certificate authority",
  INVALID_PURPOSE: "its extended key usage does not allow it",
  SELF_SIGNED_CERT_IN_CHAIN: "no trusted authority has signed it",
  UNABLE_TO_GET_CRL: "a CA in its chain is not trusted, or has no revocation list in the crl option",
  UNABLE_TO_GET_ISSUER_CERT: "no trusted authority has signed it",
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: "no trusted authority has signed it",
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: "no trusted authority has signed it",
};

/**
 * Descriptions of other handshake failures. Error codes are matched by pattern, as they vary between OpenSSL versions.
 */
const HANDSHAKE_PROBLEMS: readonly (readonly [RegExp, string])[] = [
  [/ALERT_CERTIFICATE_REQUIRED/, "the peer requires a certificate, but none was presented"],
  [/DID_NOT_RETURN_A_CERTIFICATE/, "a certificate is required, but the peer presented none"],
  [/ALERT_NO_APPLICATION_PROTOCOL/, "the peer does not support RPC over TLS (ALPN `sunrpc`)"],
  [/NO_APPLICATION_PROTOCOL/, "the peer requested a protocol other than RPC (ALPN `sunrpc`)"],
  [/ALERT_PROTOCOL_VERSION/, "the peer does not support TLS 1.3"],
  [/UNSUPPORTED_PROTOCOL|VERSION_TOO_LOW/, "the peer does not support TLS 1.3"],
  [/NO_SHARED_CIPHER/, "the peer supports none of the allowed cipher suites"],
  [/ALERT_UNKNOWN_CA/, "the peer does not trust the CA that signed this side's certificate"],
  [/ALERT_CERTIFICATE_EXPIRED/, "the peer rejected this side's certificate as expired"],
  [/ALERT_(BAD_)?CERTIFICATE/, "the peer rejected this side's certificate"],
  [/WRONG_VERSION_NUMBER|PACKET_LENGTH|BAD_RECORD_TYPE/, "the received data is not TLS"],
  [/HANDSHAKE_TIMEOUT/, "the handshake timed out"],
  [/^ECONNRESET$|^EPIPE$/, "the other side ended the connection"],
];

/** An error's code, if it has one. */
function codeOf(error: unknown): string | undefined {
  const code: unknown = Error.isError(error) && "code" in error ? error.code : undefined;
  return typeof code === "string" ? code : undefined;
}

/** Whether an error comes from the TLS layer, either locally or as an alert from the peer. */
export function isTlsError(error: unknown): boolean {
  return codeOf(error)?.startsWith("ERR_SSL_") ?? false;
}

/**
 * Describes a certificate error, e.g. `it has expired (CERT_HAS_EXPIRED)`. Returns undefined for other error codes.
 *
 * Node has OpenSSL check certificates for general TLS use, which rejects one that has only the RPC usages of
 * RFC 9289 §5.2.1.1. That error cannot safely be ignored: only a certificate's last problem is reported, so it may hide
 * others.
 *
 * @param usage  the extended key usage that a certificate of this side must have, if it has any
 */
export function certificateProblem(
  code: string | undefined,
  usage: "serverAuth" | "clientAuth",
): string | undefined {
  if (code === undefined || !Object.hasOwn(CERTIFICATE_PROBLEMS, code)) return undefined;
  const hint =
    code === "INVALID_PURPOSE" ? `; it needs ${usage}, even if it has the RPC-specific usages` : "";
  return `${CERTIFICATE_PROBLEMS[code]} (${code})${hint}`;
}

/** Whether a certificate was rejected because no trusted CA has signed it. */
export function isUntrustedIssuer(code: string | undefined): boolean {
  return /SELF_SIGNED_CERT|UNABLE_TO_GET_ISSUER_CERT|UNABLE_TO_VERIFY_LEAF_SIGNATURE/.test(code ?? "");
}

/** Describes a TLS error in one line. */
export function describeTlsError(error: unknown): string {
  const code = codeOf(error);
  const known = code === undefined ? undefined : HANDSHAKE_PROBLEMS.find(([pattern]) => pattern.test(code));
  if (known !== undefined) return `${known[1]} (${code})`;
  return Error.isError(error) && error.message !== "" ? error.message : String(error);
}
