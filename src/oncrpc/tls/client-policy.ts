import { RpcTlsOptionsError } from "../errors.ts";

/** The options that decide which TLS clients a server accepts. They must not contradict each other. */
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

/**
 * Combines the options.
 * @throws RpcTlsOptionsError if one of them would not take effect
 */
export function clientPolicyOf(options: ClientPolicyOptions): ClientPolicy {
  const { clientCertificates, requestCert, rejectUnauthorized } = options;
  if (clientCertificates) {
    const contradiction = (other: string): Error =>
      new RpcTlsOptionsError(
        `tls: clientCertificates: "${clientCertificates}" cannot be combined with ${other}`,
      );
    for (const name of ["requestCert", "rejectUnauthorized"] as const)
      if (options[name] === false) throw contradiction(`${name}: false`);
    if (clientCertificates === "optional" && requestCert === true) throw contradiction("requestCert: true");
    return clientCertificates;
  }
  if (requestCert === false) return "unrequested";
  if (rejectUnauthorized === false) return "lenient";
  if (requestCert === true) return "required";
  if (rejectUnauthorized === true)
    throw new RpcTlsOptionsError(
      "tls: rejectUnauthorized alone does not reject clients without a certificate; add requestCert: true, or set clientCertificates",
    );
  return "optional";
}
