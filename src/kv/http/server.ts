import { constants, type X509Certificate } from "node:crypto";
import {
  createServer,
  type IncomingMessage,
  type Server,
  type ServerOptions,
  type ServerResponse,
} from "node:http";
import { createServer as createSecureServer, type Server as SecureServer } from "node:https";
import { type SecureContextOptions, TLSSocket } from "node:tls";
import { isLoopbackHost } from "../../base/loopback-host.ts";
import { describeSystemError } from "../../base/system-error.ts";
import type { HostPort } from "../../oncrpc/address.ts";
import type { OnConnectionError } from "../../oncrpc/contain.ts";
import type { TlsSession } from "../../oncrpc/tls-session.ts";
import { fingerprintsOf } from "../certs/chain.ts";
import type { CertificateDirectory } from "../certs/directory.ts";
import { CertificateError } from "../certs/errors.ts";
import { KvServerError } from "../errors.ts";
import { NewestConnections, peerOf, type Socket } from "./newest-connections.ts";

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

/** The client of one connection. */
export interface HttpVisitor {
  /** Its IP address. */
  readonly address: string;
  /** The same for all connections from that address with the same certificate chain. */
  readonly name: string;
  /** See `HttpRequest`. */
  readonly isKnown: boolean;
  readonly tls: TlsSession | undefined;
  /** Reports a request that was denied before it reached the store. */
  reportDenial(request: IncomingMessage, reason: string): void;
  /** See `NewestConnections.keep`. */
  keep(): (() => void) | undefined;
}

/** A request with a verified certificate that was denied before it reached the store. */
export interface HttpDenial {
  readonly peer: string;
  readonly tls: TlsSession;
  /** The method and the path, without the query. */
  readonly request: string;
  readonly reason: string;
}

/** Answers all requests under `/v1` by itself. */
export interface HttpService {
  readonly connectionsLimit: number;
  /** @param target  the path and the query, as they came */
  serve(
    request: IncomingMessage,
    response: ServerResponse,
    target: string,
    visitor: HttpVisitor,
  ): Promise<void>;
}

export const NEEDS_CERTIFICATE =
  "a client certificate signed by the servers' ca.crt is required; create one with kv_client cert client";

export interface HttpOptions {
  /** Default: nothing can be changed here, and no key is shown. */
  readonly service?: HttpService | undefined;
  readonly address: HostPort;
  /** Of the server, which then speaks HTTPS. Default: it speaks HTTP. */
  readonly certificates?: CertificateDirectory | undefined;
  /** Told of what was thrown for one request or connection. No other is affected. */
  readonly onError: OnConnectionError;
  readonly onDenied?: (denial: HttpDenial) => void;
}

/** The maximum number of connections. Viewers are few, and must never get in the way of clients. */
const CONNECTIONS_LIMIT = 64;
const REQUEST_TIMEOUT_MS = 5_000;
const TIMEOUTS = {
  requestTimeout: REQUEST_TIMEOUT_MS,
  headersTimeout: REQUEST_TIMEOUT_MS,
  connectionsCheckingInterval: REQUEST_TIMEOUT_MS,
};

/** A service has bodies, and keys in its paths. */
const API_SERVER_OPTIONS = { ...TIMEOUTS, requestTimeout: 30_000, maxHeaderSize: 32 << 10 };
/** Longer than any request may wait: a client that reads nothing for this long is cut off. */
const STALLED_MS = 90_000;
const UNDER_V1 = /^(?:https?:\/\/[^/]*)?(\/v1(?:[/?].*)?)$/s;
const NO_SERVICE = "the HTTP API is disabled; start the server with --http-data";

/** Our pages run only our own scripts, and cannot be embedded in other pages. */
const SAFETY: Readonly<Record<string, string>> = {
  "content-security-policy":
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  "cross-origin-resource-policy": "same-origin",
  "referrer-policy": "no-referrer",
  "x-content-type-options": "nosniff",
};

type Report = (error: unknown, socket: Socket) => void;

/** An HTTP server that is read-only, but for its service. */
export class HttpServer {
  private readonly server: Server;
  private readonly isLocal: boolean;
  private readonly answer: Answerer;
  private readonly report: Report;
  private readonly onDenied: HttpOptions["onDenied"];
  private readonly connections: NewestConnections;
  private readonly visitors = new WeakMap<Socket, HttpVisitor & { readonly peer: string }>();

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

  private constructor({ address, certificates, onError, onDenied, service }: HttpOptions, answer: Answerer) {
    this.answer = answer;
    this.onDenied = onDenied;
    this.isLocal = isLoopbackHost(address.host);
    this.report = (error, socket) => onError(error, peerOf(socket));
    const limits = service === undefined ? TIMEOUTS : API_SERVER_OPTIONS;
    this.server =
      certificates === undefined ? createServer(limits) : secureServer(limits, certificates, this.report);
    this.server.timeout = STALLED_MS;
    this.connections = new NewestConnections(
      this.server,
      service?.connectionsLimit ?? CONNECTIONS_LIMIT,
      service !== undefined && certificates === undefined,
    );
    this.server.on("request", (request, response) => {
      const visitor = this.visitorOf(request.socket);
      const target = UNDER_V1.exec(request.url ?? "")?.[1];
      this.connections.used(visitor.peer);
      const served =
        target !== undefined && service !== undefined
          ? service.serve(request, response, target, visitor)
          : this.serve(request, response, visitor);
      served.catch((error: unknown) => {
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

  private visitorOf(socket: Socket): HttpVisitor & { readonly peer: string } {
    const known = this.visitors.get(socket);
    if (known !== undefined) return known;
    const address = socket.remoteAddress ?? "unknown";
    const peer = peerOf(socket);
    const tls = socket instanceof TLSSocket ? sessionOf(socket) : undefined;
    const name = `${address} ${tls?.peerCertificate && fingerprintsOf(tls.peerCertificate)}`;
    const isKnown = tls === undefined || tls.peerCertificate !== undefined;
    const reportDenial = ({ method, url = "/" }: IncomingMessage, reason: string): void => {
      // Anonymous clients must not be able to fill the audit log.
      if (tls?.peerCertificate === undefined) return;
      this.onDenied?.({ peer, tls, request: `${method} ${url.split("?")[0]}`, reason });
    };
    const visitor = {
      address,
      peer,
      name,
      isKnown,
      tls,
      reportDenial,
      keep: () => this.connections.keep(peer, name),
    };
    // Each request of a pipeline listens for its end.
    this.visitors.set(socket.setMaxListeners(0), visitor);
    return visitor;
  }

  private async serve(
    request: IncomingMessage,
    response: ServerResponse,
    visitor: HttpVisitor,
  ): Promise<void> {
    const answer = await this.answerTo(request, visitor).catch((error: unknown) => {
      this.report(error, request.socket);
      return plain(500, `internal server error: ${String(error)}`);
    });
    const { status, contentType, body, maxAgeSeconds = 0 } = answer;
    if (status === 403) visitor.reportDenial(request, String(body).trimEnd());
    response.writeHead(status, {
      ...SAFETY,
      ...(status === 405 && { allow: "GET, HEAD" }),
      "content-type": contentType,
      "content-length": Buffer.byteLength(body),
      "cache-control": maxAgeSeconds === 0 ? "no-store" : `max-age=${maxAgeSeconds}`,
    });
    response.end(request.method === "HEAD" ? undefined : body);
  }

  private async answerTo(request: IncomingMessage, { isKnown, tls }: HttpVisitor): Promise<HttpAnswer> {
    const { method, headers, url = "/" } = request;
    const isOfService = UNDER_V1.test(url);
    if (method !== "GET" && method !== "HEAD")
      return plain(405, isOfService ? NO_SERVICE : "this site is read-only");
    if (isOfService) return plain(404, NO_SERVICE);
    if (this.isLocal && !isLocalName(headers.host ?? ""))
      return plain(403, "this address accepts only local requests; use the host name localhost");
    // RFC 9112 §3.2.2: a server must accept a whole URL, too.
    const whole = /^https?:\/\//i.test(url) ? url : `http://here${url}`;
    if (!URL.canParse(whole)) return plain(400, "invalid request path");
    const { pathname: path, searchParams: query } = new URL(whole);
    return this.answer({
      path,
      query,
      accept: headers.accept ?? "",
      isKnown,
      certificate: tls?.peerCertificate,
    });
  }
}

/**
 * To be called once for a connection: Node tells the intermediates that came with a certificate only once. In a resumed
 * session it says `authorized` also of a client that has never shown a certificate.
 */
function sessionOf(socket: TLSSocket): TlsSession {
  const peerCertificate = socket.authorized ? socket.getPeerX509Certificate() : undefined;
  return {
    protocol: socket.getProtocol() ?? "",
    cipher: socket.getCipher()?.standardName ?? "",
    peerCertificate,
  };
}

/** Clients without a certificate may connect too, since liveness probes rarely have one. */
function secureServer(
  limits: ServerOptions,
  certificates: CertificateDirectory,
  report: Report,
): SecureServer {
  let { version } = certificates;
  const asking = { requestCert: true, rejectUnauthorized: false, handshakeTimeout: REQUEST_TIMEOUT_MS };
  const server = createSecureServer({ ...limits, ...asking, ...contextOf(certificates) });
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
export function isLocalName(host: string): boolean {
  return /^(?:localhost|[\d.]+|\[[\da-f:.]+\])(?::\d+)?$/i.test(host);
}

function cannotListen(error: Error): KvServerError {
  return new KvServerError(
    "CANNOT_LISTEN",
    `--http: ${describeSystemError(error)}; choose another port`,
    error,
  );
}
