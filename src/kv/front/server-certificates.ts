/**
 * A running server's TLS certificate and trusted CAs.
 *
 * Tested in `test/kv/platform/certs/handshake-advice.test.ts` and `test/system/e2e/certificates.test.ts`.
 */

import type { X509Certificate } from "node:crypto";
import { LogLimiter } from "../../base/log-limiter.ts";
import { errnoOf } from "../../base/system-error.ts";
import { type HostPort, parseAddress } from "../../oncrpc/address.ts";
import { RpcError, RpcTransportError } from "../../oncrpc/errors.ts";
import type { RpcServer } from "../../oncrpc/server/server.ts";
import type { ByteStream, ClientTransport } from "../../oncrpc/stream/byte-stream.ts";
import { isForHost } from "../../oncrpc/tls/certificate-host.ts";
import type { TlsIdentity } from "../../oncrpc/tls/tls-identity.ts";
import type { TlsServerOptions } from "../../oncrpc/tls/tls-offer.ts";
import type { TlsOutcome } from "../../oncrpc/tls-session.ts";
import type { OnEvent, ServerEvent } from "../events/events.ts";
import { KV_ALARM_AUTHORITY, KV_ALARM_CERTIFICATE, KV_ALARM_CERTIFICATE_FILES } from "../gen/kv.ts";
import { RAFT_NULL } from "../gen/raft.ts";
import { hostsOf, isOfServer } from "../platform/certs/certificate.ts";
import {
  CertificateDirectory,
  type Credentials,
  type FiledCertificate,
  firstToExpire,
} from "../platform/certs/directory.ts";
import { CertificateError } from "../platform/certs/errors.ts";
import { adviceOfServer } from "../platform/certs/handshake-advice.ts";
import { BY_COMMON_NAME, identityOf, type Naming } from "../platform/certs/identity.ts";
import { type PeerChain, PeerChains } from "../platform/certs/peer-chains.ts";
import { directoryTransport } from "../platform/certs/transport.ts";
import { refusalInTrial } from "../platform/certs/trial.ts";
import { daysLeft, endMs, endsSoon, isPast, lastDay } from "../platform/certs/validity.ts";
import { connectInSteps } from "../platform/liveness/connect-in-steps.ts";
import type { Clock } from "../platform/ports.ts";
import { ExpiringClients } from "./expiring-clients.ts";
import { userIn } from "./monitor/client-name.ts";
import type { ExpiringClient } from "./monitor/families.ts";
import { CERTIFICATE_CHECK_MS, CERTIFICATE_RETRY_MS } from "./policy.ts";
import type { CertificateChecks, CertificateInUse } from "./rights-guard.ts";

/** The values of `--certs` and `--insecure`. */
export interface CertificateOptions {
  readonly directory: string;
  /** Accepts plain-text calls, and falls back to plain text for other servers, while a cluster migrates to TLS. */
  readonly takesPlain: boolean;
}

type EventClock = Pick<Clock, "after" | "nowMs">;

const REVOKED = "its certificate, or a CA above it, was revoked";
const DAY_MS = 86_400_000;
/** The same message is logged at most once in this time. */
const LOG_REPEAT_MS = 600_000;
/** The timeout for each round trip of fetching another server's certificate. */
const FETCH_STEP_TIMEOUT_MS = 1_000;

/** Manages the certificate that a server presents and the CAs that it trusts, including renewal and revocation. */
export class ServerCertificates implements CertificateChecks {
  /** Returns the serial numbers that the cluster has revoked, or undefined if the server is in no cluster yet. */
  revoked: () => ReadonlySet<string> | undefined = () => undefined;
  naming: Naming = BY_COMMON_NAME;
  private readonly options: CertificateOptions;
  private readonly host: string;
  private readonly clock: EventClock;
  private readonly onEvent: OnEvent;
  private readonly directory: CertificateDirectory;
  private version: string;
  private credentials: Credentials;
  /** The certificates that the listening port currently uses. */
  private served: Credentials;
  /** The latest certificates that have passed a test handshake. */
  private proven: Credentials;
  /** Verifies peers against the CAs of `credentials`. */
  private chains: PeerChains;
  /** The latest trusted chain of each connection. After its CA is removed, this applies until the connection is closed. */
  private readonly trustedChains = new WeakMap<X509Certificate, PeerChain>();
  /** Connections to other servers. */
  private readonly outgoing = new Set<ByteStream>();
  /** The hosts of this server and of the servers that it has called. */
  private readonly serverHosts = new Set<string>();
  private readonly clients: ExpiringClients;
  /** Whether the files on disk are unusable, so that the server could not start with them. */
  private hasUnusableFiles = false;
  private warnAtMs = 0;
  private retryAtMs = Number.POSITIVE_INFINITY;
  private readonly logLimiter = new LogLimiter(LOG_REPEAT_MS);
  private cancel: (() => void) | undefined;

  /** @throws CertificateError */
  constructor(options: CertificateOptions, advertise: string, clock: EventClock, onEvent: OnEvent) {
    this.options = options;
    this.clock = clock;
    this.onEvent = onEvent;
    this.directory = new CertificateDirectory(options.directory, "server");
    this.version = this.directory.version;
    this.host = parseAddress(advertise).host;
    this.serverHosts.add(this.host);
    this.clients = new ExpiringClients(clock, onEvent);
    this.credentials = this.read();
    this.served = this.credentials;
    this.proven = this.credentials;
    this.chains = new PeerChains(this.credentials.authorities);
  }

  /** Reads the certificates. Throws `CertificateError` if they are unusable or do not cover the advertised host. */
  private read(): Credentials {
    const { host } = this;
    const credentials = this.directory.read();
    const { certificate } = credentials;
    if (isForHost(certificate, host)) return credentials;
    const hosts = hostsOf(certificate);
    throw new CertificateError(
      `${this.directory.file} is valid for ${hosts.join(" and ") || "no host"}, but this server advertises ${host}: create a new certificate with kv_client cert server ${[host, ...hosts].join(" ")}`,
    );
  }

  /** The TLS options for the server's listening port. */
  get serving(): TlsServerOptions {
    return {
      ...this.credentials.tls,
      clientCertificates: "required",
      require: !this.options.takesPlain,
      // ALPN and the STARTTLS probe are optional, for generic TLS clients such as stunnel. KvClient skips the probe
      // too.
      alpn: "optional",
      probe: "optional",
      renewal: () => this.renewal(),
      onOutcome: (outcome) => this.afterHandshake(outcome),
    };
  }

  /** The KV_ALARM_ flags for the certificates in use and for the files on disk. */
  get alarms(): number {
    const ending = this.ending();
    return (
      (ending === undefined ? 0 : KV_ALARM_CERTIFICATE) |
      (ending?.isAuthority ? KV_ALARM_AUTHORITY : 0) |
      (this.hasUnusableFiles ? KV_ALARM_CERTIFICATE_FILES : 0)
    );
  }

  /** Returns the most urgent member of this server's chain that expires soon, if there is one. */
  private ending(): (FiledCertificate & { readonly isAuthority: boolean }) | undefined {
    const { chain } = this.current();
    const first = firstToExpire(chain.filter(({ certificate }) => endsSoon(certificate)));
    return first && { ...first, isAuthority: first !== chain[0] };
  }

  get expiringClients(): ExpiringClient[] {
    return this.clients.list(this.revoked());
  }

  /** Records that a caller is using a certificate. Other servers are skipped, because they raise their own alarm. */
  see(shown: X509Certificate): void {
    if (isOfServer(shown) && [...this.serverHosts].some((host) => isForHost(shown, host))) return;
    if (!this.isRevoked(shown)) {
      this.clients.see(shown, this.chains.of(shown), this.naming);
      return;
    }
    const serial = this.serialsOf(shown)[0] ?? shown.serialNumber;
    if (this.logLimiter.allows(this.clock.nowMs(), serial))
      this.onEvent({ kind: "revokedCertificate", user: identityOf(shown, this.naming).user, serial });
  }

  /**
   * Returns the certificates that this server and the servers at `addresses` present. It opens new connections, because
   * existing connections may predate a renewal. Servers that do not respond are omitted.
   */
  async inUse(addresses: readonly string[]): Promise<CertificateInUse[]> {
    const others = addresses.map(async (address) => {
      const connect = async () =>
        connectInSteps(this.transport(parseAddress(address)), this.clock, FETCH_STEP_TIMEOUT_MS);
      const stream = await connect().catch(() => undefined);
      const shown = stream?.tls?.peerCertificate;
      stream?.destroy();
      return shown === undefined ? [] : [[`the server at ${address}`, shown] as const];
    });
    const own = this.current().chain.map(({ certificate }) => ["this server", certificate] as const);
    return [...own, ...(await Promise.all(others)).flat()];
  }

  serialsOf(shown: X509Certificate): readonly string[] {
    return this.chains.of(shown).serials;
  }

  /** Returns the certificate in a peer's chain that expires first, or undefined if the chain is not trusted. */
  endingFirstOf(shown: X509Certificate): X509Certificate | undefined {
    return this.chains.of(shown).endingFirst;
  }

  /**
   * Whether a certificate or a CA above it was revoked. A chain that could never be verified counts as revoked, because
   * any revoked CA could be part of it.
   */
  isRevoked(shown: X509Certificate): boolean {
    const revoked = this.revoked();
    if (revoked === undefined || revoked.size === 0) return false;
    const chain = this.chains.of(shown);
    if (chain.trustedUntilMs !== undefined) this.trustedChains.set(shown, chain);
    return this.trustedChains.get(shown)?.serials.some((serial) => revoked.has(serial)) ?? true;
  }

  /** Returns the reason why a peer's certificate is no longer trusted, or undefined if it still is. */
  lapseOf(shown: X509Certificate): string | undefined {
    // Verify the peer's chain only once this server's current certificates have passed their test handshake. Until then
    // they may be rolled back, so their CAs must not cause a disconnect.
    if (this.credentials === this.proven) {
      const { trustedUntilMs } = this.chains.of(shown);
      if (trustedUntilMs === undefined) return "its certificate authority was removed from ca.crt";
      if (isPast(trustedUntilMs)) return "its certificate has expired";
    }
    return this.isRevoked(shown) ? REVOKED : undefined;
  }

  /** When the first certificate in the chain expires, in ms since 1970. */
  get endMs(): number {
    return endMs(this.current().endingFirst.certificate);
  }

  /** The transport for calling another server. */
  transport(server: HostPort): ClientTransport {
    this.serverHosts.add(server.host);
    const { prog, vers } = RAFT_NULL;
    const mode = this.options.takesPlain ? "try" : "require";
    const transport = directoryTransport(this.directory, server, { prog, vers, mode }, () => this.current());
    return {
      target: transport.target,
      connect: (signal, timeoutMs, onStep) =>
        transport
          .connect(signal, timeoutMs, onStep)
          .then((stream) => this.trackOutgoing(stream))
          .catch((error: Error) => {
            const reason = error instanceof CertificateError ? error : error.cause;
            if (reason instanceof CertificateError)
              this.logUnlessRepeated({
                kind: "peerNotTrusted",
                address: transport.target,
                message: reason.message,
              });
            // Report only internal errors. Network and peer failures already appear as an unreachable member.
            else if (!(error instanceof RpcError || errnoOf(error) !== undefined || signal.aborted))
              this.onEvent({ kind: "connectionFailed", peer: transport.target, error });
            throw error;
          }),
    };
  }

  /** Tests the server's own certificates in a handshake. Rejects with `CertificateError` if OpenSSL refuses them. */
  async requireAccepted(): Promise<void> {
    const refusal = await refusalInTrial(this.directory, this.credentials);
    if (refusal !== undefined) throw new CertificateError(refusal);
  }

  /**
   * Periodically closes connections that are no longer trusted, and warns daily if this server's chain expires soon.
   */
  watch(server: Pick<RpcServer, "closeConnections">): void {
    this.cancel = this.clock.after(CERTIFICATE_CHECK_MS, () => this.watch(server));
    const ending = this.ending();
    if (ending !== undefined && this.clock.nowMs() >= this.warnAtMs) {
      const { file, certificate, isAuthority } = ending;
      this.warnAtMs = this.clock.nowMs() + DAY_MS;
      this.onEvent({
        kind: "certificateEnds",
        file,
        isAuthority,
        day: lastDay(certificate),
        daysLeft: daysLeft(certificate),
      });
    }
    server.closeConnections((connection) => {
      const shown = connection.tls?.peerCertificate;
      if (shown !== undefined) this.see(shown);
      return this.reasonToClose(connection);
    });
    for (const stream of this.outgoing) if (this.reasonToClose(stream) !== undefined) stream.destroy();
  }

  stop(): void {
    this.cancel?.();
  }

  private reasonToClose({ peer, tls }: Pick<ByteStream, "peer" | "tls">): string | undefined {
    const message = tls?.peerCertificate && this.lapseOf(tls.peerCertificate);
    if (message !== undefined)
      this.logUnlessRepeated({ kind: "accessEnded", address: peer.replace(/:\d+$/, ""), message });
    return message;
  }

  /** Rejects an outgoing connection with a revoked certificate, and otherwise tracks it for the periodic checks. */
  private trackOutgoing(stream: ByteStream): ByteStream {
    const shown = stream.tls?.peerCertificate;
    if (shown === undefined) return stream;
    if (this.isRevoked(shown)) {
      stream.destroy();
      const message = REVOKED;
      throw new RpcTransportError("TLS_FAILED", message, false, new CertificateError(message));
    }
    return whileOpen(stream, this.outgoing);
  }

  /**
   * Returns the certificates for the listening port if they have changed since the last call, and otherwise undefined.
   */
  private renewal(): TlsIdentity | undefined {
    if (this.current() === this.served) return undefined;
    this.served = this.credentials;
    return this.served.tls;
  }

  /** The directory's certificates, or the last usable ones if those cannot be used. */
  current(): Credentials {
    const { version } = this.directory;
    if (version === this.version && this.clock.nowMs() < this.retryAtMs) return this.credentials;
    this.version = version;
    this.retryAtMs = Number.POSITIVE_INFINITY;
    try {
      this.use(this.read());
    } catch (error) {
      if (!(error instanceof CertificateError)) throw error;
      // Keep the previous certificates and retry later, because the files may be only partly replaced.
      this.retryAtMs = this.clock.nowMs() + CERTIFICATE_RETRY_MS;
      this.rejectFiles(error.message);
      return this.credentials;
    }
    this.hasUnusableFiles = false;
    void this.prove(this.credentials);
    return this.credentials;
  }

  private rejectFiles(message: string): void {
    this.hasUnusableFiles = true;
    this.logUnlessRepeated({ kind: "certificatesUnfit", message });
  }

  private use(credentials: Credentials): void {
    this.credentials = credentials;
    this.chains = new PeerChains(credentials.authorities);
  }

  /** Tests new certificates, which are already in use, in a handshake. If it fails, the previous ones are restored. */
  private async prove(credentials: Credentials): Promise<void> {
    const message = await refusalInTrial(this.directory, credentials);
    if (credentials !== this.credentials) return;
    if (message !== undefined) {
      this.use(this.proven);
      return this.rejectFiles(message);
    }
    this.proven = credentials;
    this.warnAtMs = 0;
    this.onEvent({
      kind: "certificatesRenewed",
      directory: this.directory.path,
      until: lastDay(credentials.certificate),
    });
  }

  private afterHandshake(outcome: TlsOutcome): void {
    const shown = outcome.outcome === "secured" ? outcome.session.peerCertificate : undefined;
    if (shown !== undefined) this.see(shown);
    // Cache the user's name now. Otherwise the table of clients could have to parse thousands of certificates in one turn.
    if (shown !== undefined) userIn(shown, this.naming);
    if (outcome.outcome !== "failed") return;
    const { host } = parseAddress(outcome.peer);
    this.logUnlessRepeated({
      kind: "callerNotTrusted",
      address: host,
      message: adviceOfServer({ directory: this.directory, credentials: this.served }, outcome),
    });
  }

  /** Logs an event unless it is a repeat. Digits are ignored, since messages contain the time. */
  private logUnlessRepeated(
    event: ServerEvent & { readonly message: string; readonly address?: string },
  ): void {
    const topic = `${event.address} ${event.message.replace(/\d/g, "")}`;
    if (this.logLimiter.allows(this.clock.nowMs(), topic)) this.onEvent(event);
  }
}

/** Keeps a stream in the set `open` from when it starts until it closes. */
function whileOpen(stream: ByteStream, open: Set<ByteStream>): ByteStream {
  const start = stream.start.bind(stream);
  stream.start = (receiver) => {
    open.add(stream);
    start({
      onData: (chunk) => receiver.onData(chunk),
      onDrain: () => receiver.onDrain(),
      onEnd: () => receiver.onEnd(),
      onClose(error) {
        open.delete(stream);
        receiver.onClose(error);
      },
    });
  };
  return stream;
}
