import { ClusterWatch } from "../monitor/cluster-watch.ts";
import { expose } from "../monitor/exposition.ts";
import type { Monitor } from "../monitor/monitor.ts";
import { pageData } from "../monitor/page-data.ts";
import type { Clock } from "../ports.ts";
import { assetAt } from "./assets.ts";
import {
  type HttpAnswer,
  type HttpOptions,
  type HttpRequest,
  HttpServer,
  NEEDS_CERTIFICATE,
  plain,
} from "./server.ts";

/** A server whose reads take longer than this is of no use to clients. */
const READY_WITHIN_MS = 1_000;
const OPEN_METRICS = "application/openmetrics-text";

/** What `--http` serves: metrics for Prometheus, probes for service managers, and a status page. */
export class Site {
  private readonly clock: Clock;
  private http: HttpServer | undefined;
  private monitor: Monitor | undefined;
  private watch: ClusterWatch | undefined;
  /** A reason for not being ready that overrides the server's own answer. */
  private obstacle: string | undefined = "the server is starting and is still loading its data";

  /**
   * Starts listening before the server exists: opening the data can take minutes, and liveness probes must
   * succeed meanwhile.
   * @throws KvServerError `CANNOT_LISTEN` (the promise)
   */
  static async open(options: HttpOptions, clock: Clock): Promise<Site> {
    const site = new Site(clock);
    site.http = await HttpServer.listen(options, (request) => site.answer(request));
    // The first call loads the formatter, so make it before a request has to wait for that.
    expose([], false).catch(() => {});
    return site;
  }

  private constructor(clock: Clock) {
    this.clock = clock;
  }

  show(monitor: Monitor): void {
    const { clock } = this;
    this.monitor = monitor;
    this.watch?.close();
    this.watch = new ClusterWatch({ clock, monitor });
    this.obstacle = undefined;
  }

  /** The server is about to stop, and should get no more traffic. */
  leave(): void {
    this.watch?.close();
    this.obstacle = "the server is stopping";
  }

  async close(): Promise<void> {
    this.leave();
    await this.http?.close();
  }

  private async answer({ path, query, accept, isKnown, certificate }: HttpRequest): Promise<HttpAnswer> {
    // Any answer shows that the server is alive. A restart would not fix any other problem.
    if (path === "/livez") return plain(200, "ok");
    if (path === "/readyz") return this.readiness();
    if (!isKnown) return plain(403, NEEDS_CERTIFICATE);
    const lapse = certificate && this.monitor?.lapseOf(certificate);
    if (lapse !== undefined) return plain(403, `this client is no longer accepted: ${lapse}`);
    if (path === "/metrics") return this.metrics(accept.includes(OPEN_METRICS));
    if (path === "/cluster.json") return this.cluster(Number(query.get("since") ?? 0));
    return assetAt(path);
  }

  /** @param sinceMs  the page already has the data up to this time */
  private async cluster(sinceMs: number): Promise<HttpAnswer> {
    if (this.watch === undefined) return plain(503, this.obstacle ?? "");
    const { watch } = this;
    const [{ self }] = await Promise.all([this.monitor!.seats(), watch.firstLook]);
    const data = pageData(watch, self, this.clock.timeOfDayMs(), sinceMs);
    return { status: 200, contentType: "application/json; charset=utf-8", body: JSON.stringify(data) };
  }

  private async metrics(isOpenMetrics: boolean): Promise<HttpAnswer> {
    if (this.monitor === undefined) return plain(503, this.obstacle ?? "");
    const { contentType, text } = await expose(await this.monitor.families(), isOpenMetrics);
    return { status: 200, contentType, body: text };
  }

  private async readiness(): Promise<HttpAnswer> {
    const problem = this.obstacle ?? (await this.problem());
    return problem === undefined ? plain(200, "ok") : plain(503, `not ready: ${problem}`);
  }

  /** A server is ready if its disk responds and it can answer a linearizable read. */
  private problem(): Promise<string | undefined> {
    return new Promise((resolve, reject) => {
      const late = `a read did not complete within ${READY_WITHIN_MS} ms; check that a majority of the servers is running, and that this server's disk is not full`;
      const cancel = this.clock.after(READY_WITHIN_MS, () => resolve(late));
      this.monitor!.read().then(resolve, reject).finally(cancel);
    });
  }
}
