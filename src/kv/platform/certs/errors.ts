import { brandErrors } from "../../../base/brand-errors.ts";

/** A certificate or key cannot be used. The message names the file and the fix. */
export class CertificateError extends Error {
  override readonly name: string = "CertificateError";
}

/** A certificate is not valid yet. This can pass without a change to the files, for example when the clock is set. */
export class EarlyCertificateError extends CertificateError {}

/** A connection was closed as if the certificate had been rejected. There are other causes, so a retry can succeed. */
export class SuspectedCertificateError extends CertificateError {}

brandErrors({ CertificateError, SuspectedCertificateError });
