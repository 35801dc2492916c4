/** This folder creates and renews X.509 certificates for `kv_client cert`. Start reading at `makeCertificate`. */
import { createPrivateKey, generateKeyPairSync, type KeyObject, randomBytes, webcrypto } from "node:crypto";
import { isIP } from "node:net";
import type { Extension, JsonGeneralName, JsonNameParams, X509Certificate } from "@peculiar/x509";
import { certificatesIn } from "../../../kv/platform/certs/pem.ts";

const ALGORITHM = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };
const DAY_MS = 86_400_000;
/** The maximum length of a name in a certificate (RFC 5280, ub-common-name and ub-organization-name). */
export const NAME_MAX = 64;
/** How far a new certificate's validity is backdated, so that machines with slow clocks accept it. */
const SLOW_CLOCK_MS = 10 * 60_000;

/** A certificate and its private key, both in PEM format. */
export interface MadeCertificate {
  readonly certificate: string;
  readonly key: string;
}

/** Who the certificate is for. */
export type Subject =
  | { readonly kind: "authority"; readonly name: string }
  /** `hosts` holds the server's DNS names and IP addresses. */
  | { readonly kind: "server"; readonly hosts: readonly string[] }
  /** `user` is the common name. In a cluster with URI users, `uri` names the user instead. */
  | {
      readonly kind: "client";
      readonly user: string;
      readonly groups: readonly string[];
      readonly uri?: string | undefined;
    };

/** Generates a key and its certificate. The CA `authority` signs the certificate; without a CA, it is self-signed. */
export async function makeCertificate(
  subject: Subject,
  days: number,
  authority?: MadeCertificate,
): Promise<MadeCertificate> {
  const x509 = await import("@peculiar/x509");
  const keys = generateKeyPairSync("ec", { namedCurve: ALGORITHM.namedCurve });
  const spki = keys.publicKey.export({ type: "spki", format: "der" });
  const publicKey = await webcrypto.subtle.importKey("spki", spki, ALGORITHM, true, ["verify"]);
  const issuer = authority && {
    certificate: new x509.X509Certificate(certificatesIn(authority.certificate, "")[0]!.toString()),
    key: createPrivateKey(authority.key),
  };
  const name = new x509.Name(nameOf(subject));
  const now = Date.now();
  const requestedEndMs = now + days * DAY_MS;
  const certificate = await x509.X509CertificateGenerator.create({
    serialNumber: serialNumber(),
    subject: name,
    issuer: issuer?.certificate.subjectName ?? name,
    notBefore: new Date(Math.max(now - SLOW_CLOCK_MS, issuer?.certificate.notBefore.getTime() ?? 0)),
    notAfter: new Date(Math.min(requestedEndMs, issuer?.certificate.notAfter.getTime() ?? requestedEndMs)),
    publicKey,
    signingKey: await signingKey(issuer?.key ?? keys.privateKey),
    signingAlgorithm: ALGORITHM,
    extensions: await extensionsOf(subject, publicKey, issuer?.certificate),
  });
  const key = keys.privateKey.export({ type: "pkcs8", format: "pem" }).toString();
  return { certificate: `${certificate.toString("pem")}\n`, key };
}

/** Returns an unpredictable, positive serial number of 16 bytes (CA/Browser Forum, 7.1). */
function serialNumber(): string {
  const bytes = randomBytes(16);
  bytes[0] = (bytes[0]! & 0x7f) | 0x40;
  return bytes.toString("hex");
}

function nameOf(subject: Subject): JsonNameParams {
  switch (subject.kind) {
    case "authority":
      return [{ CN: [text(subject.name)] }];
    case "server":
      return [{ CN: [text(subject.hosts[0]!.slice(0, NAME_MAX))] }];
    case "client":
      return [...subject.groups.map((group) => ({ O: [text(group)] })), { CN: [text(subject.user)] }];
  }
}

/** Marks part of a name as a literal UTF8String, because @peculiar/x509 gives some plain strings a special meaning. */
function text(utf8String: string): { utf8String: string } {
  return { utf8String };
}

async function extensionsOf(
  subject: Subject,
  publicKey: webcrypto.CryptoKey,
  issuer: X509Certificate | undefined,
): Promise<Extension[]> {
  const x509 = await import("@peculiar/x509");
  const { digitalSignature, keyCertSign, cRLSign } = x509.KeyUsageFlags;
  const { serverAuth, clientAuth } = x509.ExtendedKeyUsage;
  // The issuer's key identifier is copied, because CAs compute it in different ways (RFC 5280 §4.2.1.2).
  const issuerId = issuer?.getExtension(x509.SubjectKeyIdentifierExtension)?.keyId;
  const common = [
    await x509.SubjectKeyIdentifierExtension.create(publicKey),
    ...(issuerId === undefined ? [] : [new x509.AuthorityKeyIdentifierExtension(issuerId)]),
  ];
  if (subject.kind === "authority")
    return [
      new x509.BasicConstraintsExtension(true, undefined, true),
      new x509.KeyUsagesExtension(keyCertSign | cRLSign, true),
      ...common,
    ];
  const isServer = subject.kind === "server";
  const names = alternativeNames(subject);
  return [
    new x509.BasicConstraintsExtension(false, undefined, true),
    new x509.KeyUsagesExtension(digitalSignature, true),
    // A server also needs clientAuth, because it connects to its peers as a TLS client.
    new x509.ExtendedKeyUsageExtension(isServer ? [serverAuth, clientAuth] : [clientAuth]),
    ...(names.length > 0 ? [new x509.SubjectAlternativeNameExtension(names)] : []),
    ...common,
  ];
}

function alternativeNames(subject: Exclude<Subject, { kind: "authority" }>): JsonGeneralName[] {
  if (subject.kind === "server") return subject.hosts.map(hostName);
  return subject.uri === undefined ? [] : [{ type: "url", value: subject.uri }];
}

function hostName(host: string): JsonGeneralName {
  // @peculiar/x509 misreads an IPv6 address with a dotted IPv4 suffix. `URL` converts that suffix to hex.
  const value =
    isIP(host) === 6 ? new URL(`http://[${host.replace(/%.*/, "")}]`).hostname.slice(1, -1) : host;
  return { type: isIP(host) ? "ip" : "dns", value };
}

function signingKey(key: KeyObject): Promise<webcrypto.CryptoKey> {
  const bytes = key.export({ type: "pkcs8", format: "der" });
  return webcrypto.subtle.importKey("pkcs8", bytes, ALGORITHM, false, ["sign"]);
}
