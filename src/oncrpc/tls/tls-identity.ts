import { createPrivateKey, type KeyObject, X509Certificate } from "node:crypto";
import { createSecureContext, type SecureContext, type SecureContextOptions } from "node:tls";
import { RpcTlsOptionsError } from "../errors.ts";
import { TLS_VERSION_MIN } from "../tls-session.ts";

/** The contents of a PEM file with certificates or a key. A file name is not accepted. */
export type Pem = string | Buffer;

/** The certificate, private key and trusted CAs of one side of a TLS connection. */
export interface TlsIdentity {
  /** The certificate to present, followed by any intermediate CA certificates. */
  readonly cert?: Pem | undefined;
  /** The private key of `cert`. */
  readonly key?: Pem | undefined;
  /** The passphrase of an encrypted `key`. */
  readonly passphrase?: string | undefined;
  /** The CAs that are trusted to sign the peer's certificate. */
  readonly ca?: Pem | readonly Pem[] | undefined;
}

const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g;

/**
 * Builds Node's secure context from an identity.
 * @throws RpcTlsOptionsError that says which of its parts is not what it should be
 */
export function tlsContext(identity: TlsIdentity): SecureContext {
  const options = tlsContextOptions(identity);
  try {
    return createSecureContext(options);
  } catch (error) {
    throw new RpcTlsOptionsError(`tls: ${messageOf(error)}`, error);
  }
}

/**
 * The same, for `tls.createServer`.
 *
 * Each part is validated here: OpenSSL does not say which one is wrong, and silently ignores authorities that it
 * cannot parse.
 *
 * @throws RpcTlsOptionsError
 */
export function tlsContextOptions({ cert, key, passphrase, ca }: TlsIdentity): SecureContextOptions {
  const options: SecureContextOptions = { minVersion: TLS_VERSION_MIN, maxVersion: "TLSv1.3" };
  if (ca !== undefined) options.ca = authoritiesOf(ca);
  if (cert === undefined && key === undefined) return options;
  if (cert === undefined) throw new RpcTlsOptionsError("tls: the key option requires the cert option");
  if (key === undefined) throw new RpcTlsOptionsError("tls: the cert option requires the key option");
  const [own] = certificatesOf(cert, "cert");
  if (!own!.checkPrivateKey(privateKeyOf(key, passphrase)))
    throw new RpcTlsOptionsError("tls: key is not the private key of cert");
  return { ...options, cert: cert.toString(), key: key.toString(), passphrase };
}

function authoritiesOf(ca: Pem | readonly Pem[]): string[] {
  const texts = typeof ca === "string" || Buffer.isBuffer(ca) ? [ca] : ca;
  for (const text of texts) certificatesOf(text, "ca");
  return texts.map((text) => text.toString());
}

/** @returns one or more */
function certificatesOf(pem: Pem, option: string): X509Certificate[] {
  const blocks = pem.toString().match(CERTIFICATE) ?? [];
  if (blocks.length === 0)
    throw new RpcTlsOptionsError(
      `tls: ${option} has no certificate in PEM form; pass the contents of the file, not its name`,
    );
  return blocks.map((block, i) => {
    try {
      return new X509Certificate(block);
    } catch (error) {
      const which = blocks.length === 1 ? "the certificate" : `certificate ${i + 1}`;
      throw new RpcTlsOptionsError(`tls: ${which} in ${option} cannot be read: ${messageOf(error)}`, error);
    }
  });
}

function privateKeyOf(key: Pem, passphrase: string | undefined): KeyObject {
  const text = key.toString();
  if (!text.includes("PRIVATE KEY-----"))
    throw new RpcTlsOptionsError(
      "tls: key has no private key in PEM form; pass the contents of the file, not its name",
    );
  try {
    return createPrivateKey(passphrase === undefined ? text : { key: text, passphrase });
  } catch (error) {
    const isEncrypted = text.includes("ENCRYPTED");
    const problem = isEncrypted
      ? "it is encrypted, and the passphrase is missing or wrong"
      : messageOf(error);
    throw new RpcTlsOptionsError(`tls: key cannot be read: ${problem}`, error);
  }
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
