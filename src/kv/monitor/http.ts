import { constants, type X509Certificate } from "node:crypto";
import type { EventEmitter } from "node:events";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import { createServer as createSecureServer, type Server as SecureServer } from "node:https";
import type { Duplex } from "node:stream";
import { type SecureContextOptions, TLSSocket } from "node:tls";
import { isLoopbackHost } from "../../base/loopback-host.ts";
import { describeSystemError } from "../../base/system-error.ts";
import { formatAddress, type HostPort } from "../../oncrpc/address.ts";
import type { OnConnectionError } from "../../oncrpc/contain.ts";
import type { CertificateDirectory } from "../certs/directory.ts";
import { CertificateError } from "../certs/errors.ts";
import { KvServerError } from "../errors.ts";

export interface HttpRequest {
  readonly path: string;
  readonly query: URLSearchParams;
  /** The request's Accept header. */
  readonly accept: string;
  /** False if the server uses certificates and the client has not shown a valid one. */
  readonly isKnown: boolean;
  /** The valid one that it has shown when it connected. */
  readonly certificate?: X509Certificate | undefined;
}

export interface HttpAnswer {
  readonly status: number;
  readonly contentType: string;
  readonly body: string | Uint8Array;
  /** How long a browser may keep the answer. Default: 0. */
  readonly maxAgeSeconds?: number;
}

export type Answerer = (request: HttpRequest) => Promise<HttpAnswer>;

export interface HttpOptions {
  readonly address: HostPort;
  /** Of the server, which then speaks HTTPS. Default: it speaks HTTP. */
  readonly certificates?: CertificateDirectory | undefined;
  /** Told of what was thrown for one request or connection. No other is affected. */
  readonly onError: OnConnectionError;
}

/** The maximum number of connections. Viewers are few, and must never get in the way of clients. */
const CONNECTIONS_LIMIT = 64;
const REQUEST_TIMEOUT_MS = 5_000;
const TIMEOUTS = {
  requestTimeout: REQUEST_TIMEOUT_MS,
  headersTimeout: REQUEST_TIMEOUT_MS,
  connectionsCheckingInterval: REQUEST_TIMEOUT_MS,
};

/** Our pages run only our own scripts, and cannot be embedded in other pages. */
const SAFETY: Readonly<Record<string, string>> = {
  "content-security-policy":
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  "cross-origin-resource-policy": "same-origin",
  "referrer-policy": "no-referrer",
  "x-content-type-options": "nosniff",
};

type Socket = IncomingMessage["socket"];
type Report = (error: unknown, socket: Socket) => void;

/** A read-only HTTP server. */
export class HttpServer {
  private readonly server: Server;
  private readonly isLocal: boolean;
  private readonly answer: Answerer;
  private readonly report: Report;

  /** @throws KvServerError `CANNOT_LISTEN` (the promise) */
  static async listen(options: HttpOptions, answer: Answerer): Promise<HttpServer> {
    const { address } = options;
    const http = new HttpServer(options, answer);
    await new Promise<void>((resolve, reject) => {
      // A connection that cannot be accepted later on is no reason for a server to end.
      http.server.on("error", (error) => reject(cannotListen(error)));
      http.server.listen(address.port, address.host, resolve);
    });
    return http;
  }

  private constructor({ address, certificates, onError }: HttpOptions, answer: Answerer) {
    this.answer = answer;
    this.isLocal = isLoopbackHost(address.host);
    this.report = (error, { remoteAddress = "unknown", remotePort = 0 }) =>
      onError(error, formatAddress(remoteAddress, remotePort));
    this.server =
      certificates === undefined ? createServer(TIMEOUTS) : secureServer(certificates, this.report);
    keepNewestConnections(this.server);
    this.server.on("request", (request, response) => {
      this.serve(request, response).catch((error: unknown) => {
        this.report(error, request.socket);
        response.destroy();
      });
    });
  }

  /** Requests in progress are answered first. */
  close(): Promise<void> {
    return new Promise((resolve) => {
      this.server.close(() => resolve());
      this.server.closeIdleConnections();
    });
  }

  private async serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const answer = await this.answerTo(request).catch((error: unknown) => {
      this.report(error, request.socket);
      return plain(500, `this did not work: ${String(error)}`);
    });
    const { status, contentType, body, maxAgeSeconds = 0 } = answer;
    response.writeHead(status, {
      ...SAFETY,
      ...(status === 405 && { allow: "GET, HEAD" }),
      "content-type": contentType,
      "content-length": Buffer.byteLength(body),
      "cache-control": maxAgeSeconds === 0 ? "no-store" : `max-age=${maxAgeSeconds}`,
    });
    response.end(request.method === "HEAD" ? undefined : body);
  }

  private async answerTo(request: IncomingMessage): Promise<HttpAnswer> {
    const { method, headers, url = "/" } = request;
    if (method !== "GET" && method !== "HEAD") return plain(405, "this site is read-only");
    if (this.isLocal && !isLocalName(headers.host ?? ""))
      return plain(403, "this address is for this machine alone: open it as localhost");
    // RFC 9112 §3.2.2: a server must accept a whole URL, too.
    const whole = /^https?:\/\//i.test(url) ? url : `http://here${url}`;
    if (!URL.canParse(whole)) return plain(400, "this is not a path");
    const { pathname: path, searchParams: query } = new URL(whole);
    const { socket } = request;
    const certificate = socket instanceof TLSSocket ? certificateOf(socket) : undefined;
    const isKnown = !(socket instanceof TLSSocket) || certificate !== undefined;
    return this.answer({ path, query, accept: headers.accept ?? "", isKnown, certificate });
  }
}

/** Node tells the intermediates that came with a certificate only once. */
const SHOWN = new WeakMap<TLSSocket, X509Certificate | undefined>();

/** In a resumed session Node says `authorized` also of a client that has never shown a certificate. */
function certificateOf(socket: TLSSocket): X509Certificate | undefined {
  if (!SHOWN.has(socket)) SHOWN.set(socket, socket.authorized ? socket.getPeerX509Certificate() : undefined);
  return SHOWN.get(socket);
}

/** Clients without a certificate may connect too, since liveness probes rarely have one. */
function secureServer(certificates: CertificateDirectory, report: Report): SecureServer {
  let { version } = certificates;
  const asking = { requestCert: true, rejectUnauthorized: false, handshakeTimeout: REQUEST_TIMEOUT_MS };
  const server = createSecureServer({ ...TIMEOUTS, ...asking, ...contextOf(certificates) });
  // Runs before Node's own listener, so that replaced files already serve this connection.
  server.prependListener("connection", (socket: Socket) => {
    const found = certificates.version;
    if (found === version) return;
    try {
      server.setSecureContext(contextOf(certificates));
      version = found;
    } catch (error) {
      // The files may be only partly replaced so far. The KV server reports such problems itself.
      if (!(error instanceof CertificateError)) report(error, socket);
    }
  });
  return server;
}

/** Without session tickets, since a resumed session skips the check of the certificate. */
function contextOf(certificates: CertificateDirectory): SecureContextOptions {
  return { ...certificates.read().tls, secureOptions: constants.SSL_OP_NO_TICKET };
}

export function plain(status: number, text: string): HttpAnswer {
  return { status, contentType: "text/plain; charset=utf-8", body: `${text}\n` };
}

/**
 * Guards against DNS rebinding: a foreign page can point its own host name at 127.0.0.1 and read this site as
 * same-origin. The host name in the request reveals that.
 */
function isLocalName(host: string): boolean {
  return /^(?:localhost|[\d.]+|\[[\da-f:.]+\])(?::\d+)?$/i.test(host);
}

function cannotListen(error: Error): KvServerError {
  return new KvServerError(
    "CANNOT_LISTEN",
    `--http: ${describeSystemError(error)}; choose another port`,
    error,
  );
}

/** The oldest connection makes room. If new ones were refused, idle ones could fail a probe and get the server restarted. */
function keepNewestConnections(server: EventEmitter): void {
  const open = new Set<Duplex>();
  server.on("connection", (socket: Duplex) => {
    open.add(socket.once("close", () => open.delete(socket)));
    if (open.size <= CONNECTIONS_LIMIT) return;
    const [oldest] = open;
    open.delete(oldest!.destroy());
  });
}
