/**
 * The HTTP server behind `--http`: metrics, health probes and the status page (`site.ts`), and the data API (`api.ts`).
 *
 * Start reading at `HttpServer.serve` below. `routes.ts` lists the API's routes.
 */
import type { Server, ServerResponse } from "node:http";
import { isLoopbackHost } from "../../../base/loopback-host.ts";
import { describeSystemError } from "../../../base/system-error.ts";
import { formatAddress, type HostPort } from "../../../oncrpc/address.ts";
import type { OnConnectionError } from "../../../oncrpc/contain.ts";
import type { TlsSession } from "../../../oncrpc/tls-session.ts";
import type { MemoryAccount } from "../../platform/memory-account.ts";
import { KvServerError, listenAdvice } from "../../platform/server-error.ts";
import type { SourcedLimit } from "../../protocol/limit-sources.ts";
import type { Gauges } from "../../protocol/resources.ts";
import { byUser } from "../monitor/client-name.ts";
import type { ClientTable } from "../monitor/client-table.ts";
import type { Monitor } from "../monitor/monitor.ts";
import { PIPELINE_MAX, SITE_CONNECTIONS_LIMIT } from "../policy.ts";
import { realClock } from "../real-ports.ts";
import { BrowserPolicy, preflightReply } from "./browser-policy.ts";
import { HttpConnection, peerOf, requireTrusted, type Socket } from "./connection.ts";
import { type ApiLoad, ConnectionMemory } from "./connection-memory.ts";
import { createListener, type IdentitySource, parserProblem } from "./listener.ts";
import { NewestConnections } from "./newest-connections.ts";
import { PartWriter } from "./part-writer.ts";
import { DISCONNECTED, invalid, Problem, problemOf } from "./problem.ts";
import { reconnectAtMs } from "./renewal.ts";
import { closingResponse, type Reply } from "./reply.ts";
import { HttpRequest } from "./request.ts";

/** A part of the server: either the API under `/v1`, or the site at all other paths. */
export interface HttpService {
  /** Handles a request whose host, origin and certificate have been checked. */
  answer(request: HttpRequest): Promise<Reply>;
  /** Formats a failure of those checks or of `answer`. */
  refusal(request: HttpRequest, problem: Problem): Reply;
  /** Sends the reply. Returns a promise if it has not been sent completely yet. */
  send(request: HttpRequest, reply: Reply): Promise<void> | undefined;
}

/** The service for paths outside the API. It also reports whether, and when, a client certificate becomes invalid. */
export type HttpSite = HttpService & Pick<Monitor, "lapseOf" | "endingFirstOf">;

/** A request with a verified certificate that was denied before it reached the store. */
export interface HttpDenial {
  readonly peer: string;
  readonly tls: TlsSession;
  /** The method and the path, without the query. */
  readonly request: string;
  readonly reason: string;
}

export interface HttpOptions {
  /** The data API. Without it, the HTTP server neither shows nor changes keys. */
  readonly api?: (HttpService & ApiLoad & { readonly connectionsLimit: SourcedLimit }) | undefined;
  readonly address: HostPort;
  /** The server's certificates for HTTPS. Default: plain HTTP. */
  readonly certificates?: IdentitySource | undefined;
  /** Additional host names that the Host header may contain. See `BrowserPolicyOptions`. */
  readonly names?: readonly string[];
  readonly origins?: readonly string[];
  /** Receives an internal error, which affects only its own request or connection. */
  readonly onError: OnConnectionError;
  readonly onDenied?: (denial: HttpDenial) => void;
  readonly onConnection?: () => void;
  /** See `TurnBudget.noteSending`. */
  readonly onSending?: (bytes: number) => void;
  /** The account to which the connections are charged. By default, only their number is limited. */
  readonly memory?: MemoryAccount | undefined;
  /** Where to list the clients. By default, they are not listed. */
  readonly clients?: ClientTable | undefined;
}

/** The paths that need no client certificate, because health probes rarely have one. */
const PROBE_PATHS = ["/livez", "/readyz"];
const REFUSALS: ReadonlySet<Problem["code"]> = new Set([
  "BUSY",
  "NO_SPACE",
  "DENIED",
  "UNAVAILABLE",
  "UNCERTAIN",
]);

/** Accepts requests, checks who sent them, and passes them to the site or the API in the right order. */
export class HttpServer {
  private readonly options: HttpOptions;
  private readonly site: HttpSite;
  private readonly server: Server;
  /** The browser policies for connections without and with TLS. One port can have both kinds. */
  private readonly policies: Readonly<Record<"plain" | "tls", BrowserPolicy>>;
  private readonly newest: NewestConnections;
  private readonly writer: PartWriter;
  private readonly memory: ConnectionMemory | undefined;
  private readonly connections = new WeakMap<Socket, HttpConnection>();

  /** Starts an HTTP server. Rejects with `KvServerError` (`CANNOT_LISTEN`). */
  static async listen(options: HttpOptions, site: HttpSite): Promise<HttpServer> {
    const { address } = options;
    const http = new HttpServer(options, site);
    await new Promise<void>((resolve, reject) => {
      // The listener stays registered, so that a later failure to accept a connection does not crash the server.
      http.server.on("error", (error) => reject(cannotListen(address, error)));
      http.server.listen(address.port, address.host, resolve);
    });
    return http;
  }

  private constructor(options: HttpOptions, site: HttpSite) {
    const { address, certificates, api, names = [], origins = [], onError } = options;
    const hasTls = certificates !== undefined;
    const hasApi = api !== undefined;
    this.options = options;
    this.site = site;
    const browsers = { names, origins, isLoopback: isLoopbackHost(address.host) };
    this.policies = {
      plain: new BrowserPolicy({ ...browsers, hasTls: false }),
      tls: new BrowserPolicy({ ...browsers, hasTls: true }),
    };
    this.server = createListener(hasApi, certificates, (error, socket) => onError(error, peerOf(socket)));
    this.newest = new NewestConnections(
      this.server,
      api?.connectionsLimit ?? { limit: SITE_CONNECTIONS_LIMIT, limitSource: "no_http_data" },
      hasApi && !hasTls,
    );
    this.writer = new PartWriter(options.onSending);
    this.memory =
      options.memory &&
      new ConnectionMemory({
        account: options.memory,
        connections: this.newest,
        writer: this.writer,
        api,
        hasTls,
      });
    this.server.on("connection", () => options.onConnection?.());
    this.server.on("request", (_message, response) => this.accept(response, false));
    this.server.on("checkExpectation", (_message, response) => this.accept(response, false));
    this.server.on("checkContinue", (_message, response) => this.accept(response, true));
    this.server.on("clientError", (error, socket) => this.closeBroken(error, socket as Socket));
  }

  /** The IP address on which the server listens. */
  get ip(): string {
    return (this.server.address() as { readonly address: string }).address;
  }

  get gauges(): Gauges {
    return { http_connections: () => byUser(this.newest.use) };
  }

  /** Stops listening, and resolves when the requests in progress have finished. */
  close(): Promise<void> {
    return new Promise((resolve) => {
      this.server.close(() => resolve());
      this.server.closeIdleConnections();
    });
  }

  private accept(response: ServerResponse, expectsContinue: boolean): void {
    this.serve(response, expectsContinue).catch((error: unknown) => {
      this.options.onError(error, peerOf(response.req.socket));
      response.destroy();
    });
  }

  private async serve(response: ServerResponse, expectsContinue: boolean): Promise<void> {
    const connection = this.connectionOf(response.req.socket);
    const { unsent, pipeline } = connection;
    if (unsent.length >= PIPELINE_MAX || connection.hasStream) return void connection.socket.destroy();
    const request = new HttpRequest(connection, response, expectsContinue);
    const service = (request.isForApi && this.options.api) || this.site;
    this.newest.used(connection.peer);
    this.memory?.noteRequest(request);
    connection.activity.calls += 1;
    unsent.push(response);
    if (connection.isClosing) return void request.message.resume();
    connection.hasStream = request.isForStream;
    const turn = pipeline.enter(request.isSafe);
    if (turn !== undefined) await turn;
    try {
      let reply: Reply;
      try {
        reply = await this.answer(service, request);
        connection.activity.served += 1;
      } catch (error) {
        const problem = this.problemFor(request, error);
        if (REFUSALS.has(problem.code)) connection.activity.refusals += 1;
        else connection.activity.served += 1;
        reply = service.refusal(request, problem);
      } finally {
        pipeline.leave();
      }
      if (isLastReply(request, reply)) {
        connection.isClosing = true;
        response.shouldKeepAlive = false;
      }
      const sending = service.send(request, reply);
      if (sending !== undefined) await sending;
    } finally {
      unsent.splice(unsent.indexOf(response), 1);
      if (request.isForStream) connection.hasStream = false;
      request.end();
    }
  }

  private connectionOf(socket: Socket): HttpConnection {
    let connection = this.connections.get(socket);
    if (connection === undefined) {
      connection = new HttpConnection(socket, this.options.clients?.naming, this.writer, (peer, caller) =>
        this.newest.keep(peer, caller),
      );
      const shown = connection.tls?.peerCertificate;
      connection.reconnectAtMs =
        shown && reconnectAtMs(this.site.endingFirstOf(shown) ?? shown, realClock.timeOfDayMs());
      this.connections.set(socket, connection);
      this.newest.identify(connection.peer, connection.name);
      this.list(connection);
      this.memory?.noteConnection(connection);
    }
    return connection;
  }

  private list(connection: HttpConnection): void {
    const { clients } = this.options;
    if (clients === undefined || connection.socket.destroyed) return;
    clients.add(connection, connection.activity);
    connection.socket.once("close", () => clients.remove(connection));
  }

  private answer(service: HttpService, request: HttpRequest): Promise<Reply> | Reply {
    const { connection, headers, isForApi } = request;
    if (connection.socket.destroyed) throw DISCONNECTED;
    requireWellFormed(request);
    const policy = connection.tls === undefined ? this.policies.plain : this.policies.tls;
    policy.check(headers, isForApi);
    const cors = isForApi ? policy.corsHeaders(headers) : undefined;
    if (cors !== undefined) {
      for (const [name, value] of Object.entries(cors)) request.response.setHeader(name, value);
      // Respond to a CORS preflight before the certificate check, because it carries no credentials.
      if (request.method === "OPTIONS") return preflightReply(headers);
    }
    if (isForApi || !PROBE_PATHS.includes(request.path)) requireTrusted(connection.tls, this.site);
    return service.answer(request);
  }

  private problemFor({ connection: { peer, tls }, method, path }: HttpRequest, error: unknown): Problem {
    // Audit the HTTP layer's denials; the store audits its own. Skip clients without a certificate, so that they cannot
    // fill the audit log.
    if (error instanceof Problem && error.code === "DENIED" && tls?.peerCertificate !== undefined)
      this.options.onDenied?.({ peer, tls, request: `${method} ${path}`, reason: error.message });
    const problem = problemOf(error);
    if (problem !== undefined) return problem;
    this.options.onError(error, peer);
    const detail = "internal server error (see the server's log); a write may or may not have been applied";
    return new Problem("UNCERTAIN", detail, { status: 500 });
  }

  private closeBroken(error: Error, socket: Socket): void {
    const problem = parserProblem(error);
    const connection = this.connections.get(socket);
    if (problem?.status === 408 && connection?.timesOwnUpload) return;
    const [oldest] = connection?.unsent ?? [];
    // Send no error response while an earlier request is unanswered. The client would take it as the response to that
    // request, which may have been applied.
    const isMisleading = oldest !== undefined && (oldest.req.complete || oldest.headersSent);
    if (problem !== undefined && socket.writable && !isMisleading) socket.write(closingResponse(problem));
    socket.destroy();
  }
}

/** Whether the connection must close after this reply. */
function isLastReply({ connection, response }: HttpRequest, { headers, events }: Reply): boolean {
  if (headers?.["connection"] === "close") return true;
  // A later pipelined request may already be running, and would lose its response.
  if (connection.reconnectAtMs === undefined || connection.unsent.at(-1) !== response) return false;
  // An event stream can last until the certificate expires, and cannot announce the end of the connection then.
  return events !== undefined || realClock.timeOfDayMs() >= connection.reconnectAtMs;
}

function requireWellFormed({ path, headers, message, expectsContinue }: HttpRequest): void {
  if (!path.startsWith("/")) throw invalid("invalid request path");
  if (message.httpVersion !== "1.1") return;
  if (headers.host === undefined) throw invalid("the Host header is missing");
  if (headers.expect !== undefined && !expectsContinue)
    throw new Problem("INVALID", "the Expect header can only be 100-continue", { status: 417 });
}

function cannotListen({ host, port }: HostPort, error: Error): KvServerError {
  return new KvServerError(
    "CANNOT_LISTEN",
    `--http: cannot listen on ${formatAddress(host, port)}: ${describeSystemError(error)}; ${listenAdvice(error, "--http", "--http port")}`,
    error,
  );
}
