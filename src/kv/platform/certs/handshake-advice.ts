import type { X509Certificate } from "node:crypto";
import { errnoOf } from "../../../base/system-error.ts";
import type { HostPort } from "../../../oncrpc/address.ts";
import type { RpcTransportError } from "../../../oncrpc/errors.ts";
import { nameOf } from "../../../oncrpc/tls/certificate-host.ts";
import { TlsRefusedError } from "../../../oncrpc/tls/tls-transport.ts";
import { sentWith, signersOf } from "./chain.ts";
import { type CertificateDirectory, type Credentials, chainProblem } from "./directory.ts";
import { refusalInTrial } from "./trial.ts";
import { clockText, endMs, isEarlyIn, startMs } from "./validity.ts";

/** The codes for a certificate that no trusted authority has signed. */
const UNTRUSTED: ReadonlySet<string> = new Set([
  "CERT_SIGNATURE_FAILURE",
  "DEPTH_ZERO_SELF_SIGNED_CERT",
  "SELF_SIGNED_CERT_IN_CHAIN",
  "UNABLE_TO_GET_ISSUER_CERT",
  "UNABLE_TO_GET_ISSUER_CERT_LOCALLY",
  "UNABLE_TO_VERIFY_LEAF_SIGNATURE",
]);

/** The directory of this side, and the certificates from it that the handshake used. */
interface OwnSide {
  readonly directory: CertificateDirectory;
  readonly credentials: Credentials;
}

/** How messages refer to the other side and its certificate file. */
interface OtherSide {
  readonly whose: string;
  readonly file: string;
}

const SERVER: OtherSide = { whose: "the server's", file: "server.crt" };
const CALLER: OtherSide = { whose: "its", file: "client.crt or server.crt" };

/** Why a connection to a server failed, and what to do; undefined unless certificates are known to be the cause. */
export async function adviceOfClient(
  own: OwnSide,
  { host }: HostPort,
  error: RpcTransportError,
): Promise<string | undefined> {
  if (error instanceof TlsRefusedError) return refusalInTrial(own.directory, own.credentials);
  const { code, cause } = error;
  // Give this advice only if the server declined the STARTTLS probe. An error with a `cause` means that it did not
  // respond, and may just be restarting.
  if (code === "TLS_UNAVAILABLE" && cause === undefined)
    return "the server does not offer TLS: start it with --certs, or connect without --certs";
  const reason = errnoOf(cause);
  if (reason === "ERR_TLS_CERT_ALTNAME_INVALID")
    return `the server's certificate is not valid for ${host}: add that host with kv_client cert server, or connect with a name that the certificate lists (${(cause as Error).message})`;
  return problemOf(reason, SERVER, own);
}

/** Why a caller's handshake failed, and what to do. */
export function adviceOfServer(
  own: OwnSide,
  { reason, code = "" }: { readonly reason: string; readonly code?: string },
): string {
  if (/NOT_RETURN_A_CERTIFICATE/.test(code))
    return "it sent no certificate: create one with kv_client cert client";
  if (!/^ECONNRESET$|^EPIPE$|ALERT/.test(code)) return problemOf(code, CALLER, own) ?? reason;
  const guess = `it may not accept ${own.directory.file}; check its error message, and compare its ca.crt with ${own.directory.authorityFile}, and its clock with ${clockText()}. A client that was only cancelled needs no action`;
  return `it closed the connection during the handshake: ${ownProblem(own) ?? guess}`;
}

/** Why this side rejected the other's certificate; undefined if the code is about something else. */
function problemOf(code: string | undefined, { whose, file }: OtherSide, own: OwnSide): string | undefined {
  if (code === undefined) return undefined;
  if (UNTRUSTED.has(code))
    return `${whose} certificate is not signed by ${own.directory.authorityFile}: it is from another cluster, or one side has the wrong ca.crt; check the address, or copy both sides' files from the same CA`;
  const clock = `according to the local clock (${clockText()})`;
  // Check the local certificates first, because OpenSSL gives the same validity errors if our own ca.crt is out of
  // date.
  switch (code) {
    case "CERT_HAS_EXPIRED":
      return (
        ownProblem(own) ??
        `${whose} certificate has expired ${clock}: replace its ${file} (kv_client cert), or correct the clock`
      );
    case "CERT_NOT_YET_VALID":
      return (
        ownProblem(own) ??
        `${whose} certificate is not valid yet ${clock}: the clocks of the two machines differ; synchronize them, or wait until its ${file} is valid`
      );
    case "INVALID_PURPOSE":
      return `${whose} certificate has the wrong extendedKeyUsage: replace its ${file}; use kv_client cert server for a server, and kv_client cert client for a user`;
    default:
      return undefined;
  }
}

function ownProblem({ directory, credentials }: OwnSide): string | undefined {
  return chainProblem(credentials.chain, directory.role);
}

/**
 * Guesses why a server rejected a certificate that is valid locally, since Node disconnects without a TLS alert. A
 * server always trusts its own certificate's CA. If the client has the same CA, the remaining causes are the server's
 * clock, a revocation, or a shutdown.
 */
export function likelyRefusal({ directory, credentials }: OwnSide, server: X509Certificate): string {
  const { certificate, chain, authorities, endingFirst } = credentials;
  const refused = `the server does not accept ${directory.file}`;
  const ours = chain.at(-1)!.certificate;
  const theirs = signersOf(server, sentWith(server), authorities)?.at(-1);
  if (theirs !== undefined && !theirs.publicKey.equals(ours.publicKey))
    return `${refused}: it is signed by ${nameOf(ours)}, but the server's certificate is signed by ${nameOf(theirs)}; add the first CA to the server's ca.crt, or get a certificate from the second`;
  const fromMs = startMs(certificate);
  const untilMs = endMs(endingFirst.certificate);
  const state = isEarlyIn(fromMs, untilMs) ? "is probably not valid yet" : "has probably expired";
  return `the server closed the connection right after the handshake; its log has the reason. It may have stopped or be full, or the certificate was revoked; otherwise ${directory.file} ${state} by the server's clock (valid from ${clockText(fromMs)} to ${clockText(untilMs)}; the local time is ${clockText()}): compare the clocks`;
}
