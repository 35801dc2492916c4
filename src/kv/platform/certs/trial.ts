import { duplexPair } from "node:stream";
import { connect, createServer } from "node:tls";
import { tlsContextOptions } from "../../../oncrpc/tls/tls-identity.ts";
import { type CertificateDirectory, type Credentials, chainProblem } from "./directory.ts";

/** Explanations of some of OpenSSL's verification error codes. */
const CAUSES: Readonly<Record<string, string>> = {
  INVALID_CA: "one of its issuers is not a CA (basicConstraints), or may not sign certificates (keyUsage)",
  INVALID_PURPOSE:
    "its keyUsage, or the extendedKeyUsage or basicConstraints of an issuer, does not allow this use",
  PATH_LENGTH_EXCEEDED: "the chain has more intermediates than one of its CAs allows (pathlen)",
  UNSPECIFIED: "it violates a constraint of its CA, such as nameConstraints, or has a weak key or signature",
};

/**
 * Tests whether a peer would accept a certificate, by running a TLS handshake with itself in memory. OpenSSL has many
 * more rules than `CertificateDirectory` checks, and Node offers no other way to apply them.
 * @returns the reason for a rejection, or undefined if the certificate is accepted
 */
export async function refusalInTrial(
  { file, role }: CertificateDirectory,
  { tls, chain }: Credentials,
): Promise<string | undefined> {
  const problem = chainProblem(chain, role);
  if (problem !== undefined) return problem;
  const options = { ...tlsContextOptions(tls), rejectUnauthorized: false };
  const [near, far] = duplexPair();
  for (const stream of [near, far]) stream.on("error", () => {});
  const refusal = await new Promise<unknown>((resolve) => {
    const server = createServer({ ...options, requestCert: true }).on("tlsClientError", resolve);
    server.emit("connection", far);
    const client = connect({ ...options, socket: near, checkServerIdentity: () => undefined }).on(
      "error",
      resolve,
    );
    server.on("secureConnection", (accepted) => {
      accepted.on("error", () => {});
      resolve(accepted.authorizationError ?? (role === "server" ? client.authorizationError : undefined));
    });
  }).catch((error: unknown) => error);
  for (const stream of [near, far]) stream.destroy();
  if (refusal === undefined || refusal === null) return undefined;
  const code = refusal instanceof Error ? refusal.message.trim() : String(refusal);
  // Ignore errors about validity periods, which `chainProblem` has already checked.
  if (code === "CERT_HAS_EXPIRED" || code === "CERT_NOT_YET_VALID") return undefined;
  return `${file} is refused by OpenSSL (${code})${code in CAUSES ? `: ${CAUSES[code]}` : ""}; for details, run openssl verify -CAfile ca.crt -untrusted ${file} ${file}`;
}
