/*
 * This folder implements RPC over TLS (RFC 9289): the AUTH_TLS probe, the handshake and certificate checks.
 * Start reading at `tlsTransport` in this file for the client, and at tls-offer.ts for the server.
 *
 * Tested in `test/oncrpc/tls/tls-client.test.ts` and `test/oncrpc/tls/tls-server-certificates.test.ts`.
 */

import { X509Certificate } from "node:crypto";
import { isIP, type Socket } from "node:net";
import { connect, type PeerCertificate, type SecureContext, type TLSSocket } from "node:tls";
import { logFor } from "../../base/debug-log.ts";
import { checkOptions, type OptionNames } from "../../base/options.ts";
import { describeSystemError } from "../../base/system-error.ts";
import { checkAddress, formatAddress, type HostPort } from "../address.ts";
import { warn } from "../contain.ts";
import { RpcTransportError, type RpcTransportErrorCode } from "../errors.ts";
import { isPromise } from "../late-result.ts";
import { RecordSearch } from "../message/record-search.ts";
import { isReply, replyXid } from "../message/reply.ts";
import { warnOfOption } from "../option-warning.ts";
import { DEFAULT_RECORD_LIMIT_BYTES } from "../policy.ts";
import { avoidAddress } from "../stream/address-race.ts";
import type { ByteStream, ClientTransport } from "../stream/byte-stream.ts";
import { DuplexStream } from "../stream/duplex-stream.ts";
import type { LocalEnd } from "../stream/local-end.ts";
import { markOwn } from "../stream/own-sockets.ts";
import {
  connectTcp,
  prepareTcp,
  TCP_TRANSPORT_NAMES,
  type TcpOptions,
  tcpStream,
} from "../stream/tcp-stream.ts";
import {
  ALPN_SUNRPC,
  type AlpnRule,
  type TlsOutcome,
  type TlsSession,
  tlsSessionOf,
} from "../tls-session.ts";
import { isForHost } from "./certificate-host.ts";
import { certificateProblem, describeTlsError, isTlsError, isUntrustedIssuer } from "./tls-failure.ts";
import { TLS_COMMON_NAMES, type TlsCommonOptions, tlsContext } from "./tls-identity.ts";
import { encodeNullCall, encodeTlsProbe, refusalOfTls } from "./tls-probe.ts";

const log = logFor("oncrpc:client");

export interface TlsClientOptions extends TlsCommonOptions, LocalEnd, TcpOptions {
  /** The program that the client will call. The AUTH_TLS probe is addressed to it. */
  readonly prog: number;
  readonly vers: number;
  /**
   * With `require`, the connection fails without TLS. With `try`, the client falls back to plaintext if the server
   * does not offer TLS; an attacker on the network can force this fallback. A failed handshake is an error in both
   * modes. Default: `require`.
   */
  readonly mode?: "require" | "try" | undefined;
  /**
   * When to send the AUTH_TLS probe. RFC 9289 requires `first`. With `fallback`, the client starts directly with the
   * handshake, which saves a round trip if the server has `probe: "optional"`. If the server rejects that, the client
   * reconnects and sends the probe. Default: `first`.
   */
  readonly probe?: "first" | "fallback" | undefined;
  /** The host name or IP address that the server's certificate must match. Default: the server's `host`. */
  readonly servername?: string | undefined;
  /**
   * As in `node:tls`: with false, the client accepts any server certificate, so an attacker on the network can
   * impersonate the server. It emits a process warning, and reports no `peerCertificate` for an invalid certificate.
   * Default: true.
   */
  readonly rejectUnauthorized?: boolean | undefined;
  /** As in `node:tls`, a client always requests the server's certificate, whatever this option is. */
  readonly requestCert?: boolean | undefined;
  /** Whether the server must negotiate the ALPN protocol `sunrpc`. Default: `required`. */
  readonly alpn?: AlpnRule | undefined;
  /** Reports for each connection whether it uses TLS, uses plaintext, or failed to negotiate TLS. */
  readonly onOutcome?: ((outcome: TlsOutcome) => void) | undefined;
}

/** The options that concern TLS itself. */
export type TlsOptions = Omit<TlsClientOptions, "prog" | "vers" | keyof LocalEnd | keyof TcpOptions>;

export const TLS_OPTION_NAMES: OptionNames<TlsOptions> = {
  ...TLS_COMMON_NAMES,
  mode: "value",
  probe: "value",
  servername: "value",
  rejectUnauthorized: "flag",
  requestCert: "flag",
  alpn: "value",
  onOutcome: "value",
};

/** The server ended the connection right after the handshake, which is how TLS 1.3 refuses a client certificate. */
export class TlsRefusedError extends RpcTransportError {
  /**
   * The TLS session. It has the server's verified certificate, which can help to explain why the client was refused.
   */
  readonly session: TlsSession;

  constructor(message: string, session: TlsSession, cause: unknown) {
    super("TLS_FAILED", message, false, cause);
    this.session = session;
  }
}

/** The server did not complete a handshake that began without the probe. */
class ProbeNeededError extends Error {}

/** The size limit for the reply to the AUTH_TLS probe. A reply without results has at most 436 bytes (RFC 5531 §9). */
const REPLY_LIMIT_BYTES = 512;

/**
 * Connects to a server over TCP with TLS (RFC 9289).
 *
 * The client sends only the AUTH_TLS probe in plaintext. It then performs the handshake and verifies the server's
 * certificate against `ca`, or against Node's public CAs if `ca` is omitted. The connection is ready when the
 * server has answered procedure 0 over TLS, which proves that it accepted the client's certificate.
 *
 * In addition to the errors of `tcpTransport`, connecting can fail with `RpcTransportError` `TLS_UNAVAILABLE` or
 * `TLS_FAILED`.
 *
 * @throws RpcTlsOptionsError
 */
export function tlsTransport(server: HostPort, options: TlsClientOptions): ClientTransport {
  checkAddress(server);
  checkOptions(options, { prog: "value", vers: "value", ...TLS_OPTION_NAMES, ...TCP_TRANSPORT_NAMES });
  return tlsTransports(options)(server);
}

/** Reads the certificates once, for a server whose address is not known yet. */
export function tlsTransports(options: TlsClientOptions): (server: HostPort) => ClientTransport {
  const context = tlsContext(options);
  if (options.rejectUnauthorized === false)
    warnOfOption(
      "tlsTransport has rejectUnauthorized: false, so it accepts any server, including an impostor",
    );
  return (server) => securedTransport(server, options, context);
}

function securedTransport(
  server: HostPort,
  options: TlsClientOptions,
  context: SecureContext,
): ClientTransport {
  const target = formatAddress(server.host, server.port);
  const connectWith =
    (sendsProbe: boolean): ClientTransport["connect"] =>
    async (signal, timeoutMs, onStep = () => {}) => {
      const socket = await connectTcp(server, signal, timeoutMs, false, options);
      const attempt = new TlsAttempt(socket, server.host, target, options, context);
      const peer = prepareTcp(socket, options);
      onStep(peer);
      const giveUp = (): void => {
        avoidAddress(peer);
        socket.destroy();
      };
      signal.addEventListener("abort", giveUp, { once: true });
      try {
        return await attempt.run(peer, sendsProbe, onStep);
      } catch (error) {
        socket.destroy();
        if (signal.aborted) throw signal.reason;
        if (error instanceof ProbeNeededError) return connectWith(true)(signal, timeoutMs, onStep);
        throw error;
      } finally {
        signal.removeEventListener("abort", giveUp);
      }
    };
  return { target, connect: connectWith(options.probe !== "fallback") };
}

/** Takes one connected socket through the probe and the handshake. */
class TlsAttempt {
  private readonly socket: Socket;
  private readonly expected: string;
  private readonly target: string;
  private readonly options: TlsClientOptions;
  private readonly context: SecureContext;

  constructor(
    socket: Socket,
    host: string,
    target: string,
    options: TlsClientOptions,
    context: SecureContext,
  ) {
    this.socket = socket;
    this.expected = options.servername ?? host;
    this.target = target;
    this.options = options;
    this.context = context;
    // Prevent an unhandled "error" event between steps. The next step notices that the socket has failed.
    socket.on("error", () => {});
  }

  async run(peer: string, sendsProbe: boolean, onStep: () => void): Promise<ByteStream> {
    const refusal = sendsProbe ? await this.probe() : undefined;
    if (refusal === undefined) {
      if (sendsProbe) onStep();
      const secured = await this.handshake(sendsProbe);
      const session = tlsSessionOf(secured);
      onStep();
      await this.confirm(secured, session);
      this.reportOutcome({ outcome: "secured", peer: this.target, session });
      return markOwn(new DuplexStream(secured, "tcp", peer, true, session));
    }
    if (this.options.mode !== "try")
      throw this.failure("TLS_UNAVAILABLE", `TLS is required, and the server does not offer it: ${refusal}`);
    this.reportOutcome({ outcome: "plaintext", peer: this.target, reason: refusal });
    return markOwn(tcpStream(this.socket, this.options));
  }

  /** Asks whether the server has TLS. Returns the reason if it does not. */
  private async probe(): Promise<string | undefined> {
    const xid = randomXid();
    this.socket.write(encodeTlsProbe(xid, this.options));
    try {
      const { record, unread } = await receiveRecord(this.socket, REPLY_LIMIT_BYTES, () => true);
      // Fail if more plaintext follows the probe's reply, because it cannot be trusted (RFC 9289 §5.1.1).
      if (unread.length > 0) throw new Error("extra plaintext followed the answer");
      return refusalOfTls(record, xid);
    } catch (error) {
      const problem = `the AUTH_TLS probe got no valid reply: ${describeSystemError(error)}`;
      throw this.failure("TLS_UNAVAILABLE", problem, error);
    }
  }

  /**
   * Calls procedure 0 and waits for the reply. In TLS 1.3 the server checks the client's certificate after
   * the client has finished the handshake, so otherwise the first calls could be lost without explanation.
   */
  private async confirm(secured: TLSSocket, session: TlsSession): Promise<void> {
    const xid = randomXid();
    secured.write(encodeNullCall(xid, this.options));
    try {
      // Wait for the reply to the NULL call. Put back any calls that the server sends first, to be handled later.
      const isAnswer = (record: Uint8Array): boolean => isReply(record) && replyXid(record) === xid;
      const { unread } = await receiveRecord(secured, DEFAULT_RECORD_LIMIT_BYTES, isAnswer);
      if (unread.length > 0) secured.unshift(unread);
    } catch (error) {
      secured.destroy();
      const { message } = this.failure("TLS_FAILED", this.explainRefusal(error as Error));
      throw new TlsRefusedError(message, session, error);
    }
  }

  private async handshake(hasProbed: boolean): Promise<TLSSocket> {
    const { expected } = this;
    if (this.socket.destroyed) throw this.failure("TLS_FAILED", "the server ended the connection");
    let thrown: unknown;
    const secured = connect({
      socket: this.socket,
      secureContext: this.context,
      ALPNProtocols: [ALPN_SUNRPC],
      // Set this explicitly, so that NODE_TLS_REJECT_UNAUTHORIZED cannot disable verification.
      rejectUnauthorized: this.options.rejectUnauthorized !== false,
      host: expected,
      // Send SNI only for a host name, because RFC 6066 §3 forbids IP addresses there.
      ...(isIP(expected) === 0 ? { servername: expected } : {}),
      // Catch exceptions from the name check, because Node calls it from the event loop, where they would be uncaught.
      checkServerIdentity: (host, shown) => {
        try {
          return checkName(host, shown);
        } catch (error) {
          thrown = error;
          return error as Error;
        }
      },
    });
    try {
      await handshakeOf(secured);
    } catch (error) {
      // If a handshake without the AUTH_TLS probe failed, reconnect and send the probe. Do not retry if the server's
      // certificate was rejected, because a second connection would only offer a way around that check.
      if (!hasProbed && !secured.authorizationError) throw new ProbeNeededError();
      throw thrown ?? this.failure("TLS_FAILED", this.explain(error as Error), error);
    }
    // RFC 9289 §5: without the ALPN protocol `sunrpc`, the session must not be used.
    if (secured.alpnProtocol !== ALPN_SUNRPC && this.options.alpn !== "optional") {
      secured.destroy();
      const problem = "the server did not negotiate RPC over TLS (ALPN `sunrpc`)";
      throw this.failure("TLS_FAILED", `${problem}; set the option alpn: "optional" to allow this`);
    }
    return secured;
  }

  private explain(error: Error & { code?: unknown }): string {
    const code = typeof error.code === "string" ? error.code : undefined;
    const problem = certificateProblem(code, "serverAuth");
    if (problem === undefined) return `TLS failed: ${describeTlsError(error)}`;
    const text = `the server's certificate is not accepted: ${problem}`;
    if (error instanceof WrongNameError) return `${text}: ${error.message}`;
    return isUntrustedIssuer(code)
      ? `${text}; if it is the right one, pass its root CA as the option ca`
      : text;
  }

  private explainRefusal(error: Error): string {
    if (isTlsError(error)) return `TLS failed: ${describeTlsError(error)}`;
    const guess =
      this.options.cert === undefined
        ? "it may require a certificate; set the options cert and key"
        : "it may not accept this client's certificate";
    return `the server ended the connection right after the TLS handshake: ${guess}`;
  }

  private failure(code: RpcTransportErrorCode, problem: string, cause?: unknown): RpcTransportError {
    this.reportOutcome({ outcome: "failed", peer: this.target, reason: problem });
    return new RpcTransportError(code, `cannot connect to ${this.target}: ${problem}`, false, cause);
  }

  private reportOutcome(outcome: TlsOutcome): void {
    const details = outcome.outcome === "secured" ? outcome.session.cipher : outcome.reason;
    log("%s: TLS: %s: %s", outcome.peer, outcome.outcome, details);
    const returned: unknown = this.options.onOutcome?.(outcome);
    // If `onOutcome` returns a promise, only warn about its rejection. Unlike an exception, it may come too late to
    // fail the connection attempt.
    if (isPromise(returned)) returned.then(undefined, (error) => warn(error, this.target));
  }
}

function randomXid(): number {
  return Math.floor(Math.random() * 0x1_0000_0000);
}

/**
 * Waits for the first record that matches `isWanted`, and leaves the socket paused. All other received bytes are
 * returned as `unread`.
 */
function receiveRecord(
  socket: Socket,
  limitBytes: number,
  isWanted: (record: Uint8Array) => boolean,
): Promise<{ readonly record: Uint8Array; readonly unread: Buffer }> {
  return new Promise((resolve, reject) => {
    const search = new RecordSearch(limitBytes, isWanted);
    const settle = (): void => {
      socket.pause();
      socket.off("data", received);
      socket.off("end", ended);
      socket.off("close", ended);
    };
    const ended = (): void => {
      settle();
      reject(socket.errored ?? new Error("the server ended the connection; it may not support TLS"));
    };
    const received = (chunk: Buffer): void => {
      try {
        const found = search.push(chunk);
        if (found === undefined) return;
        settle();
        resolve(found);
      } catch (error) {
        settle();
        reject(error);
      }
    };
    if (socket.destroyed || socket.readableEnded) {
      ended();
      return;
    }
    socket.on("data", received);
    socket.on("end", ended);
    socket.on("close", ended);
    socket.resume();
  });
}

function handshakeOf(socket: TLSSocket): Promise<void> {
  return new Promise((resolve, reject) => {
    // This listener is never removed, so that a later "error" event is not unhandled.
    socket.on("error", reject);
    socket.once("close", () => reject(new Error("the server ended the connection")));
    socket.once("secureConnect", resolve);
  });
}

class WrongNameError extends Error {
  readonly code = "ERR_TLS_CERT_ALTNAME_INVALID";
}

/** Returns an error unless the certificate is valid for the expected host. */
function checkName(expected: string, { raw }: PeerCertificate): Error | undefined {
  const certificate = new X509Certificate(raw);
  if (isForHost(certificate, expected)) return undefined;
  const names = certificate.subjectAltName;
  const isFor = names === undefined ? "it has no subjectAltName" : `it is for ${names}`;
  return new WrongNameError(`${expected} was expected, but ${isFor}`);
}
