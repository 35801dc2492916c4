import { createPrivateKey, type KeyObject, X509Certificate } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { describeSystemError } from "../../base/system-error.ts";
import { type TlsIdentity, tlsContext } from "../../oncrpc/tls/tls-identity.ts";
import { isOfClient, isOfServer } from "./certificate.ts";
import { CertificateError } from "./errors.ts";

export type CertificateRole = "server" | "client";

/** Who signs, and whose signature is trusted: `ca.crt`, which may hold several certificates. */
export const AUTHORITY_FILE = "ca.crt";
export const AUTHORITY_KEY_FILE = "ca.key";
export const certificateFile = (role: CertificateRole): string => `${role}.crt`;
export const keyFile = (role: CertificateRole): string => `${role}.key`;

const PEM = /-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g;
const DAY_MS = 86_400_000;
/** Certificates that end within this time are mentioned. */
export const SOON_DAYS = 30;

/** A certificate and the file that holds it. */
export interface FiledCertificate {
  readonly file: string;
  readonly certificate: X509Certificate;
}

/** What is shown to the other side, and whom to trust. */
export interface Identity extends TlsIdentity {
  readonly certificate: X509Certificate;
  /** Everything in `ca.crt`. */
  readonly authorities: readonly X509Certificate[];
  /** `certificate`, any intermediates, and the authority that signed them. */
  readonly chain: readonly FiledCertificate[];
  /** The member of `chain` that expires first. */
  readonly endingFirst: FiledCertificate;
}

/** The certificates that one server or one client uses, as currently found in a directory. */
export class CertificateDirectory {
  readonly path: string;
  readonly role: CertificateRole;
  private readonly files: readonly string[];
  /** What was read last. */
  private known: { readonly version: string; readonly identity: Identity } | undefined;

  constructor(path: string, role: CertificateRole) {
    this.path = path;
    this.role = role;
    this.files = [AUTHORITY_FILE, certificateFile(role), keyFile(role)].map((name) => join(path, name));
  }

  get authorityFile(): string {
    return this.files[0]!;
  }

  get file(): string {
    return this.files[1]!;
  }

  /** A text that changes whenever one of the files changes. */
  get version(): string {
    return this.files.map(versionOf).join();
  }

  /** @throws CertificateError when they are not there, do not belong together, or are for something else */
  read(): Identity {
    const { version, known } = this;
    if (known?.version === version && !hasExpired(known.identity.certificate)) return known.identity;
    const identity = this.readFiles();
    this.known = { version, identity };
    return identity;
  }

  private readFiles(): Identity {
    const { role } = this;
    const [authorityFile, file, keyPath] = this.files as [string, string, string];
    const ca = this.textOf(authorityFile);
    const cert = this.textOf(file);
    const key = this.textOf(keyPath);
    const authorities = certificatesIn(ca, authorityFile);
    const [certificate, ...between] = certificatesIn(cert, file);
    if (!certificate!.checkPrivateKey(privateKeyIn(key, keyPath)))
      throw new CertificateError(
        `${keyPath} is not the private key of ${file}: copy both from where they were made`,
      );
    const signers = signersOf(certificate!, between, authorities);
    if (signers === undefined)
      throw new CertificateError(
        `${file} is not signed by ${authorityFile}: the two come from different authorities; copy all files of ${this.path} from where they were made`,
      );
    if (role === "server" && !(isOfServer(certificate!) && isOfClient(certificate!)))
      throw new CertificateError(
        `${file} is not a server's: it must be for serverAuth and clientAuth (extendedKeyUsage), as kv_client cert server makes it`,
      );
    if (role === "client" && !isOfClient(certificate!))
      throw new CertificateError(
        `${file} is not a client's: it must be for clientAuth (extendedKeyUsage), as kv_client cert client makes it`,
      );
    const problem = validityProblem(certificate!, file, `make a new one with kv_client cert ${role}`);
    if (problem !== undefined) throw new CertificateError(problem);
    if (role === "server") requireUsable({ cert, key }, file);
    const chain = [certificate!, ...signers].map((one) => ({
      file: authorities.includes(one) ? authorityFile : file,
      certificate: one,
    }));
    const endingFirst = chain.reduce((first, one) =>
      endMs(one.certificate) < endMs(first.certificate) ? one : first,
    );
    return { ca, cert, key, certificate: certificate!, authorities, chain, endingFirst };
  }

  private textOf(file: string): string {
    try {
      return readFileSync(file, "utf8");
    } catch (error) {
      const make = `kv_client cert ${this.role === "server" ? "server HOST" : "client NAME"}`;
      throw new CertificateError(
        `${file} cannot be read: ${describeSystemError(error)}; ${make} makes a directory with all that is needed`,
      );
    }
  }
}

/** OpenSSL has demands of its own, such as the length of a key. A running server must not take up what it refuses. */
function requireUsable(identity: TlsIdentity, file: string): void {
  try {
    tlsContext(identity);
  } catch (error) {
    throw new CertificateError(
      `${file} is refused by OpenSSL (${(error as Error).message}): make a new one with kv_client cert server`,
    );
  }
}

function versionOf(file: string): string {
  try {
    const { dev, ino, size, mtimeNs } = statSync(file, { bigint: true });
    return [dev, ino, size, mtimeNs].join(":");
  } catch {
    // Reading the file fails too, and reports why.
    return "none";
  }
}

/** @returns one or more */
export function certificatesIn(pem: string, file: string): X509Certificate[] {
  const blocks = pem.match(PEM) ?? [];
  if (blocks.length === 0) throw new CertificateError(`${file} has no certificate in PEM form`);
  try {
    return blocks.map((block) => new X509Certificate(block));
  } catch (error) {
    throw new CertificateError(`${file} cannot be read: ${(error as Error).message}`);
  }
}

export function privateKeyIn(pem: string, file: string): KeyObject {
  try {
    return createPrivateKey(pem);
  } catch {
    const why = pem.includes("ENCRYPTED")
      ? "has a passphrase; take it off with openssl pkey"
      : "has no private key in PEM form";
    throw new CertificateError(`${file} ${why}`);
  }
}

/** The issuers of a certificate, through the intermediates in `between` up to an authority; undefined if none signed it. */
export function signersOf(
  certificate: X509Certificate,
  between: readonly X509Certificate[],
  authorities: readonly X509Certificate[],
): X509Certificate[] | undefined {
  const hasSigned = (issuer: X509Certificate): boolean =>
    certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);
  // An authority that was renewed with the same key may be listed twice.
  const [authority] = authorities.filter(hasSigned).sort((a, b) => endMs(b) - endMs(a));
  if (authority !== undefined) return [authority];
  const next = between.find(hasSigned);
  if (next === undefined) return undefined;
  const others = between.filter((one) => one !== next);
  const rest = signersOf(next, others, authorities);
  return rest && [next, ...rest];
}

export function startMs({ validFrom }: X509Certificate): number {
  return Date.parse(validFrom);
}

/** Whether less than half of this period has passed. */
export function isEarlyIn(fromMs: number, untilMs: number): boolean {
  return Date.now() < (fromMs + untilMs) / 2;
}

export function endMs({ validTo }: X509Certificate): number {
  return Date.parse(validTo);
}

/** Whole days until it expires; negative once it has. */
export function daysLeft(certificate: X509Certificate): number {
  return Math.floor((endMs(certificate) - Date.now()) / DAY_MS);
}

/** The day it ends, as in 2027-12-20. */
export function lastDay({ validTo }: X509Certificate): string {
  return new Date(validTo).toISOString().slice(0, 10);
}

/** A time to the minute, for people who have to compare two clocks. Default: now. */
export function clockText(timeMs: number = Date.now()): string {
  return `${new Date(timeMs).toISOString().slice(0, 16).replace("T", " ")} UTC`;
}

export function isNotYetValid({ validFrom }: X509Certificate): boolean {
  return Date.parse(validFrom) > Date.now();
}

export function hasExpired(certificate: X509Certificate): boolean {
  return endMs(certificate) < Date.now();
}

/**
 * Why a certificate is not valid now; undefined if it is.
 * @param name  how the message refers to it
 * @param remedy  what to do if it has expired
 */
export function validityProblem(
  certificate: X509Certificate,
  name: string,
  remedy: string,
): string | undefined {
  const clock = `by the clock of this machine, where it is ${clockText()}`;
  if (hasExpired(certificate)) return `${name} has expired on ${lastDay(certificate)}, ${clock}; ${remedy}`;
  if (isNotYetValid(certificate))
    return `${name} is not valid before ${new Date(certificate.validFrom).toISOString()}, ${clock}: set the clock, or wait`;
  return undefined;
}
