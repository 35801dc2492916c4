import { constants } from "node:crypto";
import { createServer, type Server, type ServerOptions } from "node:http";
import { createServer as createSecureServer, type Server as SecureServer } from "node:https";
import type { SecureContextOptions } from "node:tls";
import type { Credentials } from "../../platform/certs/directory.ts";
import { CertificateError } from "../../platform/certs/errors.ts";
import {
  API_RECEIVE_TIMEOUT_MS,
  HTTP_IDLE_TIMEOUT_MS,
  HTTP_RECEIVE_TIMEOUT_MS,
  HTTP_STALLED_MS,
} from "../policy.ts";
import type { Socket } from "./connection.ts";
import { acceptPlainToo } from "./plain-or-tls.ts";
import { invalid, Problem } from "./problem.ts";

const SITE_OPTIONS: ServerOptions = {
  requestTimeout: HTTP_RECEIVE_TIMEOUT_MS,
  headersTimeout: HTTP_RECEIVE_TIMEOUT_MS,
  connectionsCheckingInterval: HTTP_RECEIVE_TIMEOUT_MS,
  keepAliveTimeout: HTTP_IDLE_TIMEOUT_MS,
  // Disable Node's check for a missing Host header, which rejects the request without an explanation.
  requireHostHeader: false,
};
/** The API needs higher limits, because its requests have bodies and its URLs contain keys. */
const API_OPTIONS: ServerOptions = {
  ...SITE_OPTIONS,
  requestTimeout: API_RECEIVE_TIMEOUT_MS,
  maxHeaderSize: 32 << 10,
};

/** Supplies the server's certificates. `read` returns the same object until they change. */
export interface IdentitySource {
  read(): Credentials;
  /** Whether plain HTTP is accepted too, while a cluster migrates to TLS. Default: false. */
  readonly takesPlain?: boolean;
}

type Report = (error: unknown, socket: Socket) => void;

/** Configures Node's HTTP or HTTPS server. */
export function createListener(
  hasApi: boolean,
  certificates: IdentitySource | undefined,
  report: Report,
): Server {
  const options = hasApi ? API_OPTIONS : SITE_OPTIONS;
  const server =
    certificates === undefined ? createServer(options) : secureServer(options, certificates, report);
  // Set `httpAllowHalfOpen`, so that a client that closes its sending side still gets its responses. Node.js has no
  // constructor option for that.
  return Object.assign(server, { timeout: HTTP_STALLED_MS, httpAllowHalfOpen: true });
}

/** Explains why Node.js rejected a request. Returns undefined for a failure of the connection itself. */
export function parserProblem({ code, message }: NodeJS.ErrnoException): Problem | undefined {
  switch (code) {
    case "ERR_HTTP_REQUEST_TIMEOUT":
      return new Problem("INVALID", "the request did not arrive in time", { status: 408 });
    case "HPE_HEADER_OVERFLOW":
      return new Problem("TOO_LARGE", "the URL and the headers are too large", { status: 431 });
    case "HPE_INVALID_URL":
      return invalid("the URL has an invalid character; percent-encode spaces and all non-ASCII bytes");
    default:
      return code?.startsWith("HPE_") ? invalid(`the request is not valid HTTP/1.1 (${message})`) : undefined;
  }
}

/** Creates the HTTPS server. Clients without a certificate may connect too, since liveness probes rarely have one. */
function secureServer(limits: ServerOptions, certificates: IdentitySource, report: Report): SecureServer {
  let served = certificates.read();
  const asking = { requestCert: true, rejectUnauthorized: false, handshakeTimeout: HTTP_RECEIVE_TIMEOUT_MS };
  const server = createSecureServer({ ...limits, ...asking, ...contextOf(served) });
  if (certificates.takesPlain) acceptPlainToo(server);
  // Allow half-open sockets only after the handshake, so that an abandoned handshake closes at once.
  server.on("secureConnection", (socket) => {
    socket.allowHalfOpen = true;
  });
  // This runs before Node's own listener, so that renewed certificates already apply to this connection.
  server.prependListener("connection", (socket: Socket) => {
    try {
      const current = certificates.read();
      if (current !== served) server.setSecureContext(contextOf(current));
      served = current;
    } catch (error) {
      // Keep the previous certificates if the files are unusable, as they may be halfway through a replacement. The KV
      // server already logs such errors.
      if (!(error instanceof CertificateError)) report(error, socket);
    }
  });
  return server;
}

/** Returns TLS options that disable session tickets, because a resumed session skips the certificate check. */
function contextOf({ tls }: Credentials): SecureContextOptions {
  return { ...tls, secureOptions: constants.SSL_OP_NO_TICKET };
}
