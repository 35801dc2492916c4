/** A certificate or key cannot be used. The message names the file and the fix. */
export class CertificateError extends Error {
  override readonly name: string = "CertificateError";
}
