import { warnOfOption } from "../ignored-options.ts";

/** The options that decide which TLS clients a server accepts. If they disagree, the strictest applies. */
export interface ClientPolicyOptions {
  /**
   * Whether clients must present a certificate that a CA in `ca` has signed. `required` also denies plaintext calls,
   * unless `require` is false. With `optional`, a client may stay anonymous, but a certificate that it presents must be
   * valid (RFC 9289 §4.2). Default: `optional`.
   */
  readonly clientCertificates?: "optional" | "required" | undefined;
  /**
   * As in `node:tls`: true is the same as `clientCertificates: "required"`, unless `rejectUnauthorized` is false. With
   * false, the server requests no certificate. By default, it requests one, as RFC 9289 §4.2 specifies.
   */
  readonly requestCert?: boolean | undefined;
  /**
   * As in `node:tls`: with false, a client whose certificate is missing or invalid is accepted. It is anonymous, and
   * has no `peerCertificate`. Default: true.
   */
  readonly rejectUnauthorized?: boolean | undefined;
}

/**
 * What a server does about client certificates.
 *
 * | policy | no certificate | invalid certificate |
 * |---|---|---|
 * | `unrequested` | anonymous | never sent |
 * | `lenient` | anonymous | anonymous |
 * | `optional` | anonymous | rejected |
 * | `required` | rejected | rejected |
 */
export type ClientPolicy = "unrequested" | "lenient" | "optional" | "required";

/** Combines the options, and warns about each one that does not take effect. */
export function clientPolicyOf(options: ClientPolicyOptions): ClientPolicy {
  const { clientCertificates, requestCert, rejectUnauthorized } = options;
  // As in `node:tls`, only the exact values true and false count, not other truthy or falsy values.
  const isLenient = rejectUnauthorized === false;
  if (requestCert === true && !isLenient) {
    if (clientCertificates === "optional")
      warnOfOption('tls ignores clientCertificates: "optional", because requestCert: true is stricter');
    return "required";
  }
  if (clientCertificates !== "required") {
    const effect = "so clients without a certificate are served";
    if (requestCert && requestCert !== true)
      warnOfOption(`tls ignores requestCert unless it is true or false, ${effect}`);
    else if (rejectUnauthorized && requestCert === undefined)
      warnOfOption(`tls has rejectUnauthorized without requestCert: true, ${effect}`);
  }
  if (!clientCertificates) {
    if (requestCert === false) return "unrequested";
    return isLenient ? "lenient" : "optional";
  }
  for (const name of ["requestCert", "rejectUnauthorized"] as const)
    if (options[name] === false)
      warnOfOption(`tls ignores ${name}: false, because clientCertificates is stricter`);
  return clientCertificates;
}
