import type { IncomingHttpHeaders } from "node:http";
import { Problem } from "./problem.ts";
import type { Headers, Reply } from "./reply.ts";

export interface BrowserPolicyOptions {
  /** The server's host names in lower case, besides localhost and IP addresses. */
  readonly names: readonly string[];
  /** The origins whose pages may use the API (CORS), in the form of `URL.origin`. */
  readonly origins: readonly string[];
  readonly hasTls: boolean;
  readonly isLoopback: boolean;
}

const LOCALHOST_OR_ADDRESS = /^(?:localhost|[\d.]+|\[[\da-f:.]+\])(?::\d+)?$/i;
/**
 * Detects a browser by User-Agent, which a page cannot change without a CORS preflight. "Mozilla" would also match
 * PowerShell.
 */
const BROWSER_ENGINE = /AppleWebKit|Gecko/;

/**
 * Decides which web pages may use the server. Any page can make its visitor's browser send requests here, with the
 * visitor's certificate. Such a request is rejected before any data is read, so that even its timing reveals nothing.
 */
export class BrowserPolicy {
  private readonly options: BrowserPolicyOptions;

  constructor(options: BrowserPolicyOptions) {
    this.options = options;
  }

  /** @throws Problem if the request may come from a foreign page */
  check(headers: IncomingHttpHeaders, isForApi: boolean): void {
    const { hasTls, isLoopback } = this.options;
    // Check the Host header, unless TLS already verifies the name. On a public address, check it only for the API,
    // because health probes and Prometheus may use any DNS alias.
    if (!hasTls && (isForApi || isLoopback)) this.checkHost(headers.host ?? "");
    // Skip the origin check when a browser navigates to a page, so that other sites can link to it. The pages contain
    // no data until their scripts run.
    if (isForApi || !isNavigation(headers)) this.checkOrigin(headers);
  }

  /** Returns the headers that let a page of an allowed origin read the response. */
  corsHeaders({ origin }: IncomingHttpHeaders): Headers | undefined {
    if (origin === undefined || !this.options.origins.includes(origin)) return undefined;
    return {
      "access-control-allow-origin": origin,
      "access-control-allow-credentials": "true",
      "access-control-expose-headers": "ETag, Location, Retry-After, Sundial-Revision",
      vary: "Origin",
    };
  }

  /**
   * Rejects a request for a host name that is not this server's. A page can point its own name at this server's address
   * (DNS rebinding). Only the Host header reveals that.
   */
  private checkHost(host: string): void {
    if (host === "" || LOCALHOST_OR_ADDRESS.test(host)) return;
    if (this.options.names.includes(host.replace(/\.?(:\d+)?$/, "").toLowerCase())) return;
    throw new Problem(
      "DENIED",
      `the Host header ${host} is not allowed; use the server's IP address, or add the name to --http-names`,
    );
  }

  private checkOrigin(headers: IncomingHttpHeaders): void {
    const { host = "", origin, referer, "sec-fetch-site": site, "user-agent": agent = "" } = headers;
    // Trust the browser's Sec-Fetch-Site header first, because a proxy may have changed the Host header.
    if (site === "same-origin") return;
    if (origin !== undefined && this.options.origins.includes(origin)) return;
    if (site !== undefined && site !== "none") throw crossOrigin(`the Sec-Fetch-Site header is ${site}`);
    if (origin !== undefined) {
      this.requireOwnPage("Origin", origin, host);
    } else if (site === undefined && BROWSER_ENGINE.test(agent)) {
      // Fall back to Referer, because over plain HTTP a browser's GET has neither Origin nor Sec-Fetch-Site. A page can
      // hide its Referer, but cannot forge it.
      if (referer === undefined) throw unknownPage();
      this.requireOwnPage("Referer", referer, host);
    }
  }

  private requireOwnPage(header: string, url: string, host: string): void {
    const origin = originOf(url);
    if (origin !== undefined) {
      const [scheme] = origin.split(":");
      if (origin === originOf(`${scheme}://${host}`) || this.options.origins.includes(origin)) return;
    }
    throw crossOrigin(
      `the ${header} header names ${origin ?? "no origin"}, but the Host header is ${host} (a proxy must forward Host with its port)`,
    );
  }
}

/** The response to a CORS preflight request from an allowed origin. */
export function preflightReply(headers: IncomingHttpHeaders): Reply {
  return {
    status: 204,
    headers: {
      "access-control-allow-methods": "GET, HEAD, PUT, POST, DELETE",
      "access-control-allow-headers": headers["access-control-request-headers"] ?? "",
      "access-control-max-age": "600",
    },
  };
}

function originOf(url: string): string | undefined {
  return /^https?:/i.test(url) && URL.canParse(url) ? new URL(url).origin : undefined;
}

function isNavigation(headers: IncomingHttpHeaders): boolean {
  return headers["sec-fetch-mode"] === "navigate" || "upgrade-insecure-requests" in headers;
}

function crossOrigin(evidence: string): Problem {
  return new Problem(
    "DENIED",
    `cross-origin requests are not allowed: ${evidence}; to allow a page, add its origin to --http-origins`,
  );
}

function unknownPage(): Problem {
  return new Problem(
    "DENIED",
    "the User-Agent header names a browser, but no Origin, Referer or Sec-Fetch-Site header shows which page sent the request; open /keys, or use HTTPS or localhost",
  );
}
