import { constants } from "node:crypto";
import { EventEmitter } from "node:events";
import type { Duplex } from "node:stream";
import { createServer, type Server, TLSSocket } from "node:tls";
import { errnoOf } from "../../base/system-error.ts";
import { contain } from "../contain.ts";
import { RpcTlsOptionsError } from "../errors.ts";
import { HANDSHAKE_TURN_MS } from "../policy.ts";
import {
  ALPN_SUNRPC,
  type AlpnRule,
  TLS_HANDSHAKE_BYTE,
  type TlsUpgradeEvents,
  tlsSessionOf,
} from "../tls-session.ts";
import type { ClientPolicy } from "./client-policy.ts";
import type { Semaphore } from "./semaphore.ts";
import { certificateProblem, describeTlsError } from "./tls-failure.ts";
import { isCrlGiven, type TlsCommonOptions, type TlsIdentity, tlsContextOptions } from "./tls-identity.ts";

export interface TlsAcceptorOptions extends TlsCommonOptions {
  readonly policy: ClientPolicy;
  readonly alpn: AlpnRule;
}

/** An effectively infinite handshake timeout. The connection enforces the real timeout, but Node needs a number. */
const NEVER_MS = 0x7fff_ffff;
/** The size of a TLS record. A client sends much less before the server has responded. */
const WAITING_BYTES_MAX = 16 << 10;

/**
 * The server's side of TLS handshakes, on connections that have been used in plaintext before.
 *
 * One `tls.Server` does the work, fed through its `connection` event, because only there does Node report whether
 * a client's certificate is valid. Its events do not say which connection a handshake belongs to, so each handshake
 * gets a view of the server with its own `emit`. The certificates, which can take megabytes, are parsed once.
 */
export class TlsAcceptor {
  private server: Server;
  private options: TlsAcceptorOptions;
  private readonly semaphore: Semaphore;

  /** @throws RpcTlsOptionsError */
  constructor(options: TlsAcceptorOptions, semaphore: Semaphore) {
    this.server = serverFor(options);
    this.options = options;
    this.semaphore = semaphore;
  }

  /**
   * Uses another identity for all handshakes that have not started, even if their clients have sent the probe. The
   * revocation lists stay in use if `identity` has none.
   * @throws RpcTlsOptionsError  if the identity is invalid; the previous identity stays in use
   */
  renew({ cert, key, passphrase, ca, crl }: TlsIdentity): void {
    const options = {
      ...this.options,
      cert,
      key,
      passphrase,
      ca,
      crl: isCrlGiven(crl) ? crl : this.options.crl,
    };
    this.server = serverFor(options);
    this.options = options;
  }

  /**
   * Accepts a handshake on `plain`; any other first bytes are refused. See `TlsUpgrade`.
   * @param fail  receives unexpected exceptions, and closes the connection
   */
  accept(plain: Duplex, events: TlsUpgradeEvents, fail: (error: unknown) => void): void {
    let stopWaiting = (): void => {};
    let received: Buffer = Buffer.alloc(0);
    const unlisten = (): void => {
      plain.off("close", closed);
      plain.off("end", closed);
      plain.off("data", onData);
    };
    const settle = (error: Error): void => {
      unlisten();
      stopWaiting();
      events.onFailed(error);
    };
    const closed = (): void => settle(plain.errored ?? new Error("the peer ended the connection"));
    const begin = (): void => {
      unlisten();
      plain.pause();
      plain.unshift(received);
      this.handshake(plain, events, fail);
    };
    // A busy server accepts many connections whose clients have already left. Their end arrives in the next pass of the
    // event loop, and only if reading continues.
    const queueAfterNextRead = (): void => {
      let immediate = setImmediate(() => {
        immediate = setImmediate(() => {
          stopWaiting = this.semaphore.take(begin);
        });
      });
      stopWaiting = () => clearImmediate(immediate);
    };
    const onData = (chunk: Buffer): void => {
      const isFirst = received.length === 0;
      received = isFirst ? chunk : Buffer.concat([received, chunk]);
      if (received.length > WAITING_BYTES_MAX) plain.pause();
      if (!isFirst) return;
      if (chunk[0] === TLS_HANDSHAKE_BYTE) queueAfterNextRead();
      // RFC 9289 §5.1.1: data other than a handshake is discarded without a response. TLS would answer with an alert.
      else settle(new Error("received plaintext after the AUTH_TLS probe"));
    };
    plain.on("close", closed);
    plain.on("end", closed);
    plain.on("data", onData);
    plain.resume();
  }

  private handshake(plain: Duplex, events: TlsUpgradeEvents, fail: (error: unknown) => void): void {
    const isHalfOpen = plain.allowHalfOpen;
    // Close the connection if the client ends its side during the handshake, because it can then never complete.
    plain.allowHalfOpen = false;
    const failed = (error: Error, socket: TLSSocket): void => {
      socket.destroy();
      events.onFailed(this.failureOf(error, socket));
    };
    const succeeded = (socket: TLSSocket): void => {
      socket.on("error", () => {});
      socket.allowHalfOpen = isHalfOpen;
      const problem = this.problemOf(socket);
      if (problem === undefined) {
        events.onSecured(socket, tlsSessionOf(socket));
      } else {
        socket.destroy();
        events.onFailed(problem);
      }
    };
    let isSettled = false;
    let hasTurn = true;
    const endTurn = (): void => {
      clearTimeout(timer);
      if (hasTurn) this.semaphore.give();
      hasTurn = false;
    };
    const timer = setTimeout(endTurn, HANDSHAKE_TURN_MS);
    const serverView = withEventSink(this.server, (event, ...args) => {
      const [first, second] = args;
      const isSecured = event === "secureConnection" && first instanceof TLSSocket;
      const isFailed = event === "tlsClientError" && Error.isError(first) && second instanceof TLSSocket;
      // Handle only the first outcome of the handshake, because Node may report one failure several times.
      if (isSettled || !(isSecured || isFailed)) return;
      isSettled = true;
      if (isSecured) contain(() => succeeded(first), fail);
      else if (isFailed) contain(() => failed(first, second), fail);
      endTurn();
    });
    try {
      EventEmitter.prototype.emit.call(serverView, "connection", plain);
    } catch (error) {
      fail(error);
      endTurn();
    }
  }

  /** Returns the reason to reject a client after a completed handshake, or undefined if the client is accepted. */
  private problemOf(socket: TLSSocket): Error | undefined {
    // RFC 9289 §5 requires the client to send ALPN. OpenSSL rejects other protocols, but accepts a missing extension.
    if (socket.alpnProtocol !== ALPN_SUNRPC && this.options.alpn === "required")
      return new Error(
        'the client did not negotiate RPC over TLS (ALPN `sunrpc`); set the option alpn: "optional" to allow this',
      );
    if (this.options.policy === "lenient") return undefined;
    // RFC 9289 §4.2: an invalid certificate is rejected even if anonymous clients are allowed.
    if (!socket.authorized && socket.getPeerX509Certificate() !== undefined) return this.rejection(socket);
    return undefined;
  }

  private failureOf(error: Error, socket: TLSSocket): Error {
    if (socket.authorizationError) return this.rejection(socket);
    return new TlsFailure(describeTlsError(error), errnoOf(error), error);
  }

  private rejection(socket: TLSSocket): Error {
    // `authorizationError` is an error code string, although Node's typings declare an Error.
    const code = String(socket.authorizationError);
    const problem = certificateProblem(code, "clientAuth") ?? code;
    const hint =
      this.options.ca === undefined ? "; set the ca option to the CA that signs client certificates" : "";
    return new TlsFailure(`the client's certificate is not accepted: ${problem}${hint}`, code);
  }
}

/** @throws RpcTlsOptionsError */
function serverFor(options: TlsAcceptorOptions): Server {
  const { cert, key, ca, policy } = options;
  if (cert === undefined || key === undefined)
    throw new RpcTlsOptionsError("tls: a server needs cert and key");
  const context = {
    // Trust no CA by default. Without `ca`, Node would accept any client certificate that a public CA has signed.
    ...tlsContextOptions({ ...options, ca: ca ?? [] }),
    ALPNProtocols: [ALPN_SUNRPC],
    // Disable session tickets, which take a fifth of a handshake's time because OpenSSL parses the client's certificate
    // again for each. Our clients never resume, and a resumed session would skip the certificate check.
    secureOptions: constants.SSL_OP_NO_TICKET,
    requestCert: policy !== "unrequested",
    rejectUnauthorized: policy === "required",
    handshakeTimeout: NEVER_MS,
  };
  try {
    return createServer(context);
  } catch (error) {
    throw new RpcTlsOptionsError(`tls: ${Error.isError(error) ? error.message : String(error)}`, error);
  }
}

/** A failed TLS handshake, with the error code from OpenSSL or Node. */
class TlsFailure extends Error {
  readonly code: string | undefined;

  constructor(message: string, code: string | undefined, cause?: unknown) {
    super(message, { cause });
    this.code = code;
  }
}

/** Returns a view of `server` that passes its events to `onEvent` instead of emitting them. */
function withEventSink(server: Server, onEvent: (event: unknown, ...args: unknown[]) => void): Server {
  const emit = (event: unknown, ...args: unknown[]): boolean => {
    onEvent(event, ...args);
    return true;
  };
  return Object.create(server, { emit: { value: emit } }) as Server;
}
