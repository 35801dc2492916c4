/**
 * This folder loads and validates the TLS certificates of servers and clients, and explains failed handshakes. Start
 * reading at `CertificateDirectory.read`.
 */
import type { X509Certificate } from "node:crypto";
import { existsSync, readFileSync, statSync } from "node:fs";
import { isAbsolute, join, resolve } from "node:path";
import { describeSystemError, errnoOf } from "../../../base/system-error.ts";
import { nameOf } from "../../../oncrpc/tls/certificate-host.ts";
import { type TlsIdentity, tlsContext } from "../../../oncrpc/tls/tls-identity.ts";
import { isOfClient, isOfServer } from "./certificate.ts";
import { isRoot, signersOf } from "./chain.ts";
import { CertificateError, EarlyCertificateError } from "./errors.ts";
import { anchorOf, certificatesIn, privateKeyIn } from "./pem.ts";
import { endMs, hasExpired, isNotYetValid, validityProblem } from "./validity.ts";

export type CertificateRole = "server" | "client";

/** The file with the trusted CA certificates. It may contain several. */
export const AUTHORITY_FILE = "ca.crt";
export const AUTHORITY_KEY_FILE = "ca.key";
export const certificateFile = (role: CertificateRole): string => `${role}.crt`;
export const keyFile = (role: CertificateRole): string => `${role}.key`;

/** The file names of a certificate and its key in a Kubernetes secret, which cert-manager also uses. */
const SECRET_FILES = ["tls.crt", "tls.key"];

/** A certificate and the file that holds it. */
export interface FiledCertificate {
  readonly file: string;
  readonly certificate: X509Certificate;
}

/** A server's or client's own certificate and key, and the CAs that it trusts. */
export interface Credentials {
  /** The options for Node's TLS functions, as normalized PEM in the order that OpenSSL requires. */
  readonly tls: Record<"ca" | "cert" | "key", string>;
  readonly certificate: X509Certificate;
  /** Everything in `ca.crt`. */
  readonly authorities: readonly X509Certificate[];
  /** `certificate`, any intermediates, and the authorities that signed them. */
  readonly chain: readonly FiledCertificate[];
  /** The member of `chain` that expires first. */
  readonly endingFirst: FiledCertificate;
}

/** The certificates that one server or one client uses, as currently found in a directory. */
export class CertificateDirectory {
  readonly path: string;
  readonly role: CertificateRole;
  /** The base of a relative `path`. The process may change its working directory later. */
  private readonly base: string;
  /** The cached result of the last `read`, and the version of the files at that time. */
  private known: { readonly version: string; readonly credentials: Credentials } | undefined;

  constructor(path: string, role: CertificateRole) {
    this.path = path;
    this.role = role;
    this.base = isAbsolute(path) ? path : resolve();
  }

  private get files(): readonly string[] {
    const { path, role } = this;
    const own = [certificateFile(role), keyFile(role)];
    const isSecret =
      !existsSync(resolve(this.base, path, own[0]!)) &&
      existsSync(resolve(this.base, path, SECRET_FILES[0]!));
    return [AUTHORITY_FILE, ...(isSecret ? SECRET_FILES : own)].map((name) => join(path, name));
  }

  get authorityFile(): string {
    return this.files[0]!;
  }

  get file(): string {
    return this.files[1]!;
  }

  /** A text that changes whenever the contents, the owner or the mode of one of the files change. */
  get version(): string {
    return this.files.map((file) => versionOf(resolve(this.base, file))).join();
  }

  /**
   * Loads and validates the certificates. The result is cached until a file changes or the certificate expires.
   * @throws CertificateError if the files are missing, do not match each other, or do not suit the role
   */
  read(): Credentials {
    const { version, known } = this;
    if (known?.version === version && !hasExpired(known.credentials.certificate)) return known.credentials;
    const credentials = this.readFiles();
    this.known = { version, credentials };
    return credentials;
  }

  private readFiles(): Credentials {
    const { role } = this;
    const [authorityFile, file, keyPath] = this.files as [string, string, string];
    const authorities = certificatesIn(this.contentOf(authorityFile), authorityFile);
    const bundle = certificatesIn(this.contentOf(file), file);
    const key = privateKeyIn(this.contentOf(keyPath), keyPath);
    const [certificate] = bundle
      .filter((one) => one.checkPrivateKey(key))
      .sort((a, b) => endMs(b) - endMs(a));
    if (certificate === undefined)
      throw new CertificateError(
        `${keyPath} is not the private key of ${file}: copy both files again from the directory where they were created`,
      );
    const between = bundle.filter((one) => one !== certificate);
    const signers = signersOf(certificate, between, authorities);
    if (signers === undefined) throw this.notSigned(certificate, between);
    if (role === "server" && !(isOfServer(certificate) && isOfClient(certificate)))
      throw new CertificateError(
        `${file} is not a server certificate: its extendedKeyUsage must have serverAuth and clientAuth; create one with kv_client cert server`,
      );
    if (role === "client" && !isOfClient(certificate))
      throw new CertificateError(
        `${file} is not a client certificate: its extendedKeyUsage must have clientAuth; create one with kv_client cert client`,
      );
    const chain = [certificate, ...signers].map((one) => ({
      file: authorities.includes(one) ? authorityFile : file,
      certificate: one,
    }));
    const problem = chainProblem(chain.slice(0, 1), role);
    if (problem !== undefined)
      throw isNotYetValid(certificate) ? new EarlyCertificateError(problem) : new CertificateError(problem);
    const tls = {
      ca: authorities.map((one) => (lacksIssuer(one, authorities) ? anchorOf(one) : one)).join(""),
      // Send the intermediates too, because the peer may have only the root CA.
      cert: [certificate, ...signers.filter((one) => !isRoot(one))].join(""),
      key: key.export({ type: "pkcs8", format: "pem" }).toString(),
    };
    requireUsable(tls, role, file, keyPath);
    return { tls, certificate, authorities, chain, endingFirst: firstToExpire(chain)! };
  }

  private notSigned(certificate: X509Certificate, between: readonly X509Certificate[]): CertificateError {
    const { file, authorityFile, path } = this;
    const top = signersOf(certificate, [], between)?.at(-1) ?? certificate;
    const issuer = JSON.stringify(top.issuer?.replaceAll("\n", ", ") ?? "");
    return new CertificateError(
      `${file} is not signed by ${authorityFile}: its issuer ${issuer} is in neither file, or may not sign certificates. If the issuer is an intermediate CA, append its certificate to ${file}; otherwise copy all files of ${path} again from the directory where they were created`,
    );
  }

  private contentOf(file: string): Buffer {
    try {
      return readFileSync(resolve(this.base, file));
    } catch (error) {
      throw new CertificateError(
        `${file} cannot be read: ${describeSystemError(error)}; ${this.adviceAfter(error)}`,
      );
    }
  }

  /** Returns the fix for a file that cannot be read. */
  private adviceAfter(error: unknown): string {
    const { path, role } = this;
    if (errnoOf(error) === "EACCES")
      return `make the ${role}'s user the owner of the files, as in chown -R USER ${path}`;
    if (role === "client" && existsSync(resolve(this.base, path, certificateFile("server"))))
      return `${path} holds a server's certificate, but a client needs its own: create one with kv_client cert client NAME`;
    return `kv_client cert ${role === "server" ? "server HOST" : "client NAME"} creates a directory with the required files`;
  }
}

/**
 * Returns the member of a chain that expires first. If a certificate and its CA expire together, it returns the CA,
 * because a renewal would not help.
 */
export function firstToExpire(chain: readonly FiledCertificate[]): FiledCertificate | undefined {
  const firstMs = Math.min(...chain.map(({ certificate }) => endMs(certificate)));
  return chain.findLast(({ certificate }) => endMs(certificate) === firstMs);
}

/** Describes the first certificate of a chain that is not valid now, if there is one. */
export function chainProblem(chain: readonly FiledCertificate[], role: CertificateRole): string | undefined {
  return chain
    .map(({ file, certificate }, at) =>
      at === 0
        ? validityProblem(certificate, file, `create a new one with kv_client cert ${role}`)
        : validityProblem(
            certificate,
            `the CA ${nameOf(certificate)} in ${file}`,
            "replace it and the certificates that it signed",
          ),
    )
    .find((problem) => problem !== undefined);
}

/** Returns whether a CA is an intermediate whose issuer is not in `all`. Vault and cert-manager often omit the root. */
function lacksIssuer(authority: X509Certificate, all: readonly X509Certificate[]): boolean {
  return !isRoot(authority) && signersOf(authority, [], all) === undefined;
}

/** Checks OpenSSL's own requirements, such as key length, so that unusable files are neither tried nor reloaded. */
function requireUsable(identity: TlsIdentity, role: CertificateRole, file: string, keyPath: string): void {
  try {
    tlsContext(identity);
  } catch (error) {
    const { message, cause } = error as Error;
    const refused = errnoOf(cause) === "ERR_SSL_EE_KEY_TOO_SMALL" ? keyPath : file;
    throw new CertificateError(
      `${refused} is refused by OpenSSL (${message}): create a new one with kv_client cert ${role}`,
    );
  }
}

function versionOf(file: string): string {
  try {
    const { dev, ino, size, mtimeNs, ctimeNs } = statSync(file, { bigint: true });
    return [dev, ino, size, mtimeNs, ctimeNs].join(":");
  } catch {
    // Ignore the error here. Loading the certificate file fails too, and reports the reason.
    return "none";
  }
}
