import { createPrivateKey, type KeyObject, X509Certificate } from "node:crypto";
import { createSecureContext, type SecureContext, type SecureContextOptions } from "node:tls";
import type { OptionNames } from "../../base/options.ts";
import { RpcTlsOptionsError } from "../errors.ts";
import { TLS_VERSION_MIN } from "../tls-session.ts";

/** The contents of a PEM file with certificates or a key. A file name is not accepted. */
export type Pem = string | Buffer;

/** The certificate, private key, trusted CAs and revocation lists of one side of a TLS connection. */
export interface TlsIdentity {
  /** The certificate to present, followed by any intermediate CA certificates. */
  readonly cert?: Pem | undefined;
  /** The private key of `cert`. */
  readonly key?: Pem | undefined;
  /** The passphrase of an encrypted `key`. */
  readonly passphrase?: string | undefined;
  /** The CAs that are trusted to sign the peer's certificate. */
  readonly ca?: Pem | readonly Pem[] | undefined;
  /**
   * Certificate revocation lists. As in `node:tls`, every CA in the peer's chain then needs a list that has not
   * expired.
   */
  readonly crl?: Pem | readonly Pem[] | undefined;
}

export const TLS_IDENTITY_NAMES: OptionNames<TlsIdentity> = {
  cert: "value",
  key: "value",
  passphrase: "value",
  ca: "value",
  crl: "value",
};

/** The options of `node:tls` that servers and clients share. */
export interface TlsCommonOptions extends TlsIdentity {
  /** The allowed cipher suites, as in `node:tls`. The names of TLS 1.3 suites start with `TLS_`. */
  readonly ciphers?: string | undefined;
  /** RPC always uses TLS 1.3 (RFC 9289 §5). A range of versions that excludes it is an error. */
  readonly minVersion?: string | undefined;
  /** See `minVersion`. */
  readonly maxVersion?: string | undefined;
}

export const TLS_COMMON_NAMES: OptionNames<TlsCommonOptions> = {
  ...TLS_IDENTITY_NAMES,
  ciphers: "value",
  minVersion: "value",
  maxVersion: "value",
};

const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g;
const REVOCATION_LIST = /-----BEGIN X509 CRL-----[^-]*-----END X509 CRL-----/g;

/**
 * Builds Node's secure context from the options.
 * @throws RpcTlsOptionsError that says which option is invalid
 */
export function tlsContext(given: TlsCommonOptions): SecureContext {
  const options = tlsContextOptions(given);
  try {
    return createSecureContext(options);
  } catch (error) {
    throw new RpcTlsOptionsError(`tls: ${messageOf(error)}`, error);
  }
}

/**
 * Builds the options for `tls.createSecureContext` or `tls.createServer`.
 *
 * Each part is validated here: OpenSSL does not say which one is wrong, and silently ignores authorities that it cannot
 * parse.
 *
 * @throws RpcTlsOptionsError
 */
export function tlsContextOptions(given: TlsCommonOptions): SecureContextOptions {
  const { cert, key, passphrase, ca, crl, ciphers } = given;
  checkVersions(given);
  const options: SecureContextOptions = { minVersion: TLS_VERSION_MIN, maxVersion: "TLSv1.3" };
  if (ca !== undefined) options.ca = authoritiesOf(ca);
  if (isCrlGiven(crl)) options.crl = revocationListsOf(crl);
  if (ciphers) options.ciphers = checkedCiphers(ciphers);
  if (cert === undefined && key === undefined) return options;
  if (cert === undefined) throw new RpcTlsOptionsError("tls: the key option requires the cert option");
  if (key === undefined) throw new RpcTlsOptionsError("tls: the cert option requires the key option");
  const [own] = certificatesOf(cert, "cert");
  if (!own!.checkPrivateKey(privateKeyOf(key, passphrase)))
    throw new RpcTlsOptionsError("tls: key is not the private key of cert");
  return { ...options, cert: cert.toString(), key: key.toString(), passphrase };
}

/** TLS 1.3 satisfies any lower bound, but no lower upper bound. */
function checkVersions({ minVersion, maxVersion }: TlsCommonOptions): void {
  const reason = "RPC always uses TLS 1.3 (RFC 9289)";
  if (minVersion && !/^TLSv1(\.[123])?$/.test(minVersion))
    throw new RpcTlsOptionsError(`tls: minVersion cannot be ${minVersion}; ${reason}`);
  if (maxVersion && maxVersion !== TLS_VERSION_MIN)
    throw new RpcTlsOptionsError(`tls: maxVersion cannot be ${maxVersion}; ${reason}`);
}

function authoritiesOf(ca: Pem | readonly Pem[]): string[] {
  const texts = typeof ca === "string" || Buffer.isBuffer(ca) ? [ca] : ca;
  for (const text of texts) certificatesOf(text, "ca");
  return texts.map((text) => text.toString());
}

/**
 * Whether the `crl` option is set. Null and false mean no revocation list, but "" is an empty file, which must not turn
 * the check off.
 */
export function isCrlGiven(crl: TlsIdentity["crl"]): crl is Pem | readonly Pem[] {
  return Boolean(crl) || crl === "";
}

/** Splits PEM text into separate revocation lists, because Node reads only the first list of a text. */
function revocationListsOf(crl: Pem | readonly Pem[]): string[] {
  return [crl].flat().flatMap((pem) => {
    const text = pem instanceof Uint8Array ? Buffer.from(pem).toString() : String(pem);
    const blocks = text.match(REVOCATION_LIST);
    if (blocks === null)
      throw new RpcTlsOptionsError(
        "tls: crl has no revocation list in PEM form; pass the contents of the file, not its name",
      );
    // Reject a list without its END line, as in a file that is still being written. It would otherwise be skipped
    // silently.
    if (blocks.length !== text.split("-----BEGIN X509 CRL").length - 1)
      throw new RpcTlsOptionsError("tls: crl has an incomplete revocation list");
    return blocks;
  });
}

function checkedCiphers(ciphers: string): string {
  try {
    createSecureContext({ ciphers });
  } catch (error) {
    throw new RpcTlsOptionsError(`tls: ciphers cannot be used: ${messageOf(error)}; got ${ciphers}`, error);
  }
  if (!/(^|:)TLS_/.test(ciphers))
    throw new RpcTlsOptionsError(
      `tls: ciphers must name a TLS 1.3 suite, such as TLS_AES_256_GCM_SHA384; got ${ciphers}`,
    );
  return ciphers;
}

/** Parses the certificates in a PEM text. Throws `RpcTlsOptionsError` if there are none, or one is invalid. */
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
