import { checkOptions, NO_OPTION_NAMES } from "../../../base/options.ts";
import type { HostPort } from "../../../oncrpc/address.ts";
import { RpcTransportError } from "../../../oncrpc/errors.ts";
import type { ClientTransport } from "../../../oncrpc/stream/byte-stream.ts";
import { nameOf } from "../../../oncrpc/tls/certificate-host.ts";
import { type TlsClientOptions, TlsRefusedError, tlsTransport } from "../../../oncrpc/tls/tls-transport.ts";
import { KV_NULL } from "../../gen/kv.ts";
import { CertificateDirectory, type Credentials } from "./directory.ts";
import { CertificateError, SuspectedCertificateError } from "./errors.ts";
import { adviceOfClient, likelyRefusal } from "./handshake-advice.ts";
import { clockText, endMs, endsSoon, hasExpired } from "./validity.ts";

/** A transport that may know its certificate, so that a client can replace its connections after a renewal. */
export interface CertifiedTransport extends ClientTransport {
  readonly ownCertificate?: {
    /** Returns the certificate chain that the latest connection has presented. */
    presented(): string | undefined;
    /** Whether a new connection would present a different chain. */
    isReplaced(chain: string | undefined): boolean;
  };
}

/**
 * Reaches servers over TLS, with the certificates that are in a directory when a connection is made. Their
 * certificates must be signed by `ca.crt`, and be for the host that is called.
 *
 * @param current  the certificates for the next connection
 */
export function directoryTransport(
  directory: CertificateDirectory,
  server: HostPort,
  options: Pick<TlsClientOptions, "prog" | "vers" | "mode" | "probe">,
  current: () => Credentials,
): CertifiedTransport {
  let presented: string | undefined;
  let made: { readonly credentials: Credentials; readonly transport: ClientTransport } | undefined;
  const transportFor = (credentials: Credentials): ClientTransport => {
    if (made?.credentials !== credentials) {
      const transport = tlsTransport(server, { ...options, ...credentials.tls });
      made = { credentials, transport };
    }
    return made.transport;
  };
  const explain = async (error: unknown, credentials: Credentials): Promise<CertificateError | undefined> => {
    const own = { directory, credentials };
    const advice = error instanceof RpcTransportError ? await adviceOfClient(own, server, error) : undefined;
    // Node.js rejects a certificate by closing the connection, but so does a server that stops or is full (rule 9.6).
    if (advice === undefined && error instanceof TlsRefusedError)
      return new SuspectedCertificateError(likelyRefusal(own, error.session.peerCertificate!));
    return advice === undefined ? undefined : new CertificateError(advice);
  };
  const connect: ClientTransport["connect"] = async (signal, timeoutMs, onStep) => {
    const credentials = current();
    const transport = transportFor(credentials);
    try {
      const stream = await transport.connect(signal, timeoutMs, onStep);
      presented = credentials.tls.cert;
      return stream;
    } catch (error) {
      const problem = await explain(error, credentials);
      throw problem === undefined
        ? error
        : new RpcTransportError("TLS_FAILED", problem.message, false, problem);
    }
  };
  const isReplaced = (chain: string | undefined): boolean => {
    try {
      return current().tls.cert !== chain;
    } catch {
      // Unusable files replace nothing. The next connection reports them.
      return false;
    }
  };
  const ownCertificate = { presented: () => presented, isReplaced };
  return { target: `${server.host}:${server.port}`, connect, ownCertificate };
}

/**
 * Returns a TLS transport for `KvClientOptions.transport`. The directory must contain `ca.crt`, `client.crt`
 * and `client.key`, as created by `kv_client cert client`. The names `tls.crt` and `tls.key` are also
 * accepted. If the files are replaced, the client moves its connections to them. While they cannot be
 * loaded, for example halfway through a renewal, the previous files remain in use.
 *
 * @throws CertificateError if the files cannot be used
 */
export function certificates(directory: string): (server: HostPort) => ClientTransport {
  // biome-ignore lint/complexity/noArguments: untyped callers can pass options, but the type must not invite them
  checkOptions(arguments[1], NO_OPTION_NAMES);
  return watchedCertificates(directory, () => {});
}

/** Like `certificates`, but calls `onExpiring` with a warning when it connects with a certificate that expires soon. */
export function watchedCertificates(
  directory: string,
  onExpiring: (warning: string) => void,
): (server: HostPort) => ClientTransport {
  const opened = new CertificateDirectory(directory, "client");
  let lastLoaded = opened.read();
  let lastWarning: string | undefined;
  const current = (): Credentials => {
    try {
      lastLoaded = opened.read();
    } catch (error) {
      if (!(error instanceof CertificateError) || hasExpired(lastLoaded.certificate)) throw error;
    }
    const warning = expiryWarning(lastLoaded);
    if (warning !== undefined && warning !== lastWarning) onExpiring(warning);
    lastWarning = warning;
    return lastLoaded;
  };
  const { prog, vers } = KV_NULL;
  // Skip the STARTTLS probe to save a round trip. Every release with TLS accepts a direct handshake.
  return (server) => directoryTransport(opened, server, { prog, vers, probe: "fallback" }, current);
}

function expiryWarning({ certificate: own, endingFirst }: Credentials): string | undefined {
  const { file, certificate } = endingFirst;
  if (!endsSoon(certificate) || hasExpired(certificate)) return undefined;
  const expires = `expires at ${clockText(endMs(certificate))}`;
  return certificate === own
    ? `the certificate ${file} ${expires}; renew it with kv_client cert client`
    : `the CA certificate ${nameOf(certificate)} in ${file} ${expires}; replace it and the certificates that it signed (see "Replace the CA" in docs/operations/security.md)`;
}
