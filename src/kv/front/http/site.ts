import type { X509Certificate } from "node:crypto";
import { Deadline } from "../../platform/deadline.ts";
import type { Clock } from "../../platform/ports.ts";
import type { Gauges } from "../../protocol/resources.ts";
import { ClusterWatch } from "../monitor/cluster-watch.ts";
import { expose } from "../monitor/exposition.ts";
import type { Monitor } from "../monitor/monitor.ts";
import { pageData } from "../monitor/page-data.ts";
import { READY_WITHIN_MS } from "../policy.ts";
import { assetAt } from "./assets.ts";
import type { HttpConnection } from "./connection.ts";
import { Problem } from "./problem.ts";
import { plain, type Reply, writeReply } from "./reply.ts";
import type { HttpRequest } from "./request.ts";
import { type HttpOptions, HttpServer, type HttpSite } from "./server.ts";

const OPEN_METRICS = "application/openmetrics-text";
const NO_API = "the HTTP API is disabled; start the server with --http-data";

/** Security headers that let the server's pages run only its own scripts, and keep other pages from embedding them. */
const SAFETY = Object.entries({
  "content-security-policy":
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  "cross-origin-resource-policy": "same-origin",
  // Make browsers send Referer to this server. Over plain HTTP, `BrowserPolicy` needs it to
  // recognize the server's pages.
  "referrer-policy": "same-origin",
  "x-content-type-options": "nosniff",
}).flat();

/** What `--http` serves: metrics for Prometheus, probes for service managers, and a status page. */
export class Site implements HttpSite {
  private readonly clock: Clock;
  private http: HttpServer | undefined;
  private monitor: Monitor | undefined;
  private watch: ClusterWatch | undefined;
  /** A reason for not being ready that overrides the server's own answer. */
  private obstacle: string | undefined = "the server is starting and is still loading its data";

  /**
   * Starts listening before the server exists: opening the data can take minutes, and liveness probes must succeed
   * meanwhile. Rejects with `KvServerError` (`CANNOT_LISTEN`).
   */
  static async open(options: HttpOptions, clock: Clock): Promise<Site> {
    const site = new Site(clock);
    site.http = await HttpServer.listen(options, site);
    // Format an empty list of metrics now, so that the first scrape does not wait for its library to load.
    expose([], false).catch(() => {});
    return site;
  }

  private constructor(clock: Clock) {
    this.clock = clock;
  }

  /** The IP address on which the site listens. */
  get ip(): string {
    return this.http!.ip;
  }

  get gauges(): Gauges {
    return this.http!.gauges;
  }

  show(monitor: Monitor): void {
    const { clock } = this;
    this.monitor = monitor;
    this.watch?.close();
    this.watch = new ClusterWatch({ clock, monitor });
    this.obstacle = undefined;
  }

  /** Makes the readiness probe fail, so that a server that is about to stop gets no more traffic. */
  leave(): void {
    this.watch?.close();
    this.obstacle = "the server is stopping";
  }

  async close(): Promise<void> {
    this.leave();
    await this.http?.close();
  }

  lapseOf(certificate: X509Certificate): string | undefined {
    return this.monitor?.lapseOf(certificate);
  }

  endingFirstOf(certificate: X509Certificate): X509Certificate | undefined {
    return this.monitor?.endingFirstOf(certificate);
  }

  refusal(_request: HttpRequest, { status, message, headers }: Problem): Reply {
    return { ...plain(status, message), headers };
  }

  send(request: HttpRequest, reply: Reply): Promise<void> | undefined {
    const headers = {
      "cache-control": "no-store",
      // Deny other sites a handle to this page's window. Send the header only if the request has Sec-Fetch-Site,
      // because browsers accept it only in such contexts.
      ...("sec-fetch-site" in request.headers && { "cross-origin-opener-policy": "same-origin" }),
      ...reply.headers,
    };
    return writeReply(request, SAFETY, { ...reply, headers });
  }

  async answer(request: HttpRequest): Promise<Reply> {
    const { path, search, connection, isSafe, isForApi } = request;
    const { accept = "" } = request.headers;
    if (!isSafe) {
      const detail = isForApi ? NO_API : "this site is read-only";
      throw new Problem("INVALID", detail, { status: 405, headers: { allow: "GET, HEAD" } });
    }
    if (isForApi) return plain(404, NO_API);
    // The liveness probe always succeeds, because a restart helps only a server that does not respond at all.
    if (path === "/livez") return plain(200, "ok");
    if (path === "/readyz") return this.readiness();
    if (path === "/metrics") return this.metrics(accept.includes(OPEN_METRICS));
    if (path === "/cluster.json")
      return this.cluster(connection, Number(new URLSearchParams(search).get("since") ?? 0));
    if (path === "/clients.json") return this.clients(connection);
    return assetAt(path);
  }

  /** @param sinceMs  the page already has the data up to this time */
  private async cluster({ tls }: HttpConnection, sinceMs: number): Promise<Reply> {
    if (this.watch === undefined) return plain(503, this.obstacle ?? "");
    const { watch } = this;
    const [{ self }, isCurrent] = await Promise.all([this.monitor!.seats(), watch.refresh()]);
    if (!isCurrent) return plain(503, "it could not poll the cluster in time");
    const viewer = { sinceMs, isAdmin: this.monitor!.mayAdminister(tls) };
    return json(pageData(watch, self, this.clock.timeOfDayMs(), viewer));
  }

  private async clients({ tls }: HttpConnection): Promise<Reply> {
    if (this.watch === undefined) return plain(503, this.obstacle ?? "");
    const requireAdmin = (): void => {
      if (!this.monitor!.mayAdminister(tls)) throw new Problem("DENIED", "the admin permission is required");
    };
    requireAdmin();
    const list = await this.watch.clients();
    // The permissions may have changed while the other servers answered.
    requireAdmin();
    return json(list);
  }

  private async metrics(isOpenMetrics: boolean): Promise<Reply> {
    if (this.monitor === undefined) return plain(503, this.obstacle ?? "");
    const { contentType, text } = await expose(await this.monitor.families(), isOpenMetrics);
    return { status: 200, contentType, body: text };
  }

  private async readiness(): Promise<Reply> {
    const problem = this.obstacle ?? (await this.problem());
    return problem === undefined ? plain(200, "ok") : plain(503, `not ready: ${problem}`);
  }

  /** Returns why the server is not ready, or undefined if its disk responds and a linearizable read succeeds. */
  private async problem(): Promise<string | undefined> {
    const read = this.monitor!.read().then((problem) => ({ problem }));
    const outcome = await new Deadline(this.clock, READY_WITHIN_MS).race(read);
    if (outcome !== undefined) return outcome.problem;
    return `a read did not complete within ${READY_WITHIN_MS} ms; check that a majority of the servers is running, and that this server's disk is not full`;
  }
}

function json(data: object): Reply {
  return { status: 200, contentType: "application/json; charset=utf-8", body: JSON.stringify(data) };
}
