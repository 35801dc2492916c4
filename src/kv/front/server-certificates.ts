import { errnoOf } from "../../base/system-error.ts";
import { type HostPort, parseAddress } from "../../oncrpc/address.ts";
import { RpcError } from "../../oncrpc/errors.ts";
import type { ClientTransport } from "../../oncrpc/stream/byte-stream.ts";
import { isForHost } from "../../oncrpc/tls/certificate-host.ts";
import type { TlsServerOptions } from "../../oncrpc/tls/tls-offer.ts";
import type { TlsOutcome } from "../../oncrpc/tls-session.ts";
import { hostsOf } from "../certs/certificate.ts";
import {
  CertificateDirectory,
  daysLeft,
  endMs,
  type Identity,
  lastDay,
  SOON_DAYS,
} from "../certs/directory.ts";
import { CertificateError } from "../certs/errors.ts";
import { adviceOfServer } from "../certs/handshake-advice.ts";
import { directoryTransport } from "../certs/transport.ts";
import { RAFT_NULL } from "../gen/raft.ts";
import type { Clock } from "../ports.ts";
import type { PortEvent } from "./events.ts";

/** What `--certs` says, and `--insecure` beside it. */
export interface CertificateOptions {
  readonly directory: string;
  /**
   * Also accepts plain-text calls, and calls servers without TLS in plain text, while a cluster changes over.
   */
  readonly takesPlain: boolean;
}

type EventClock = Pick<Clock, "after" | "nowMs">;

const DAY_MS = 86_400_000;
/** The same message is logged at most once in this time. */
const NEWS_MS = 600_000;
const NEWS_MAX = 1_000;
/** Unusable files are read again after this long: time or a `chown` can make them usable. */
const RETRY_MS = 10_000;

/** The certificates of a server: what it shows to clients and to other servers, and whom it trusts. */
export class ServerCertificates {
  private readonly options: CertificateOptions;
  private readonly clock: EventClock;
  private readonly onEvent: (event: PortEvent) => void;
  private readonly directory: CertificateDirectory;
  private version: string;
  private identity: Identity;
  /** What the port was last given. */
  private served: Identity;
  private retryAtMs = Number.POSITIVE_INFINITY;
  /** When each message was last logged. */
  private readonly told = new Map<string, number>();
  private cancel: (() => void) | undefined;

  /** @throws CertificateError */
  constructor(
    options: CertificateOptions,
    advertise: string,
    clock: EventClock,
    onEvent: (event: PortEvent) => void,
  ) {
    this.options = options;
    this.clock = clock;
    this.onEvent = onEvent;
    this.directory = new CertificateDirectory(options.directory, "server");
    this.version = this.directory.version;
    this.identity = this.directory.read();
    this.served = this.identity;
    const { host } = parseAddress(advertise);
    const { certificate } = this.identity;
    if (isForHost(certificate, host)) return;
    const hosts = hostsOf(certificate);
    throw new CertificateError(
      `${this.directory.file} is for ${hosts.join(" and ") || "no host"}, and others call this server ${host}: make one for it with kv_client cert server ${[host, ...hosts].join(" ")}`,
    );
  }

  /** For the server's own port. */
  get serving(): TlsServerOptions {
    const { ca, cert, key } = this.identity;
    return {
      ca: ca!,
      cert: cert!,
      key: key!,
      clientCertificates: "required",
      require: !this.options.takesPlain,
      // For stunnel and other TLS clients that know nothing of RPC.
      alpn: "optional",
      probe: "optional",
      renewal: () => this.renewal(),
      onOutcome: (outcome) => this.turnedAway(outcome),
    };
  }

  /** Whether a certificate in the chain expires within `SOON_DAYS`, or already has. */
  get endSoon(): boolean {
    return daysLeft(this.current().endingFirst.certificate) <= SOON_DAYS;
  }

  /** When the first certificate in the chain expires, in ms since 1970. */
  get endMs(): number {
    return endMs(this.current().endingFirst.certificate);
  }

  /** The transport for calling another server. */
  transport(server: HostPort): ClientTransport {
    const { prog, vers } = RAFT_NULL;
    const mode = this.options.takesPlain ? "try" : "require";
    const transport = directoryTransport(this.directory, server, { prog, vers, mode }, () => this.current());
    return {
      target: transport.target,
      connect: (signal, timeoutMs) =>
        transport.connect(signal, timeoutMs).catch((error: Error) => {
          const reason = error instanceof CertificateError ? error : error.cause;
          if (reason instanceof CertificateError)
            this.tell({ kind: "peerNotTrusted", address: transport.target, message: reason.message });
          // What the network or the other server do shows as its absence; the rest is a fault here.
          else if (!(error instanceof RpcError || errnoOf(error) !== undefined || signal.aborted))
            this.onEvent({ kind: "connectionFailed", peer: transport.target, error });
          throw error;
        }),
    };
  }

  /** Warns once a day when a certificate ends soon. */
  watch(): void {
    const { file, certificate } = this.current().endingFirst;
    if (this.endSoon)
      this.onEvent({
        kind: "certificateEnds",
        file,
        day: lastDay(certificate),
        daysLeft: daysLeft(certificate),
      });
    this.cancel = this.clock.after(DAY_MS, () => this.watch());
  }

  stop(): void {
    this.cancel?.();
  }

  /** The certificates for the port, if they have changed since it last asked. */
  private renewal(): Identity | undefined {
    if (this.current() === this.served) return undefined;
    this.served = this.identity;
    return this.served;
  }

  /** The directory's certificates, or the last usable ones if those cannot be used. */
  private current(): Identity {
    const { version } = this.directory;
    if (version === this.version && this.clock.nowMs() < this.retryAtMs) return this.identity;
    this.version = version;
    this.retryAtMs = Number.POSITIVE_INFINITY;
    try {
      this.identity = this.directory.read();
    } catch (error) {
      if (!(error instanceof CertificateError)) throw error;
      // The files may be being replaced one at a time.
      this.retryAtMs = this.clock.nowMs() + RETRY_MS;
      this.tell({ kind: "certificatesUnfit", message: error.message });
      return this.identity;
    }
    const until = lastDay(this.identity.certificate);
    this.onEvent({ kind: "certificatesRenewed", directory: this.directory.path, until });
    return this.identity;
  }

  private turnedAway(outcome: TlsOutcome): void {
    if (outcome.outcome !== "failed") return;
    const { host } = parseAddress(outcome.peer);
    this.tell({
      kind: "callerNotTrusted",
      address: host,
      message: adviceOfServer({ directory: this.directory, identity: this.served }, outcome),
    });
  }

  /** Logs an event unless it is a repeat. Digits are ignored, since messages contain the time. */
  private tell(event: PortEvent & { readonly message: string; readonly address?: string }): void {
    const { told } = this;
    const nowMs = this.clock.nowMs();
    const key = `${event.address} ${event.message.replace(/\d/g, "")}`;
    if (nowMs - (told.get(key) ?? Number.NEGATIVE_INFINITY) < NEWS_MS) return;
    if (told.size >= NEWS_MAX) told.clear();
    told.set(key, nowMs);
    this.onEvent(event);
  }
}
