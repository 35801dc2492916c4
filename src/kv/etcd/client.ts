import type { Done__Output, Header__Output } from "../gen/etcd.ts";
import { KvStatus } from "../gen/kv.ts";
import { Deadline } from "../platform/deadline.ts";
import type { Clock } from "../platform/ports.ts";
import { sleep } from "../platform/sleep.ts";
import { ClusterPin } from "./cluster-pin.ts";
import type { Envelope, EtcdConnection } from "./connection.ts";
import type { EtcdTls } from "./dial.ts";
import { type EndpointOptions, EtcdEndpoint, type EtcdUser } from "./endpoint.ts";
import { EtcdError, hasCode, PROXY_CANNOT_RENEW, Refused, timedOut } from "./errors.ts";
import { EtcdCall } from "./etcd-call.ts";
import { PING_AFTER_SHARE, PROXY_PERIOD_MS, ROUND_PAUSE_MS } from "./policy.ts";
import type { Method } from "./protocol.ts";
import { RequestMeter } from "./request-meter.ts";
import type { VersionCheck } from "./version-check.ts";

/** How to reach etcd. */
export interface EtcdOptions {
  readonly urls: readonly string[];
  readonly tls: EtcdTls;
  readonly user: EtcdUser | undefined;
}

/**
 * The kind of a request, which determines its connection and whether it may be retried:
 *
 * - `local`: any member can respond, even without a leader.
 * - `repeatable`: needs a leader, and is idempotent.
 * - `renewal`: like `repeatable`, but on a connection without bulk data.
 * - `keepAlive`: like `renewal`, but only at an endpoint that really renews leases.
 * - `watch`: like `repeatable`, but a stream without a timeout.
 * - `lockWatch`: like `watch`, but on the connection for locks.
 * - `conditional`: a write whose own checks prevent it from being applied twice.
 * - `once`: a write that must not be retried if it may have reached etcd.
 */
export type RequestKind =
  "local" | "repeatable" | "renewal" | "keepAlive" | "watch" | "lockWatch" | "conditional" | "once";

export type Attempt<T> = (connection: EtcdConnection, envelope: Envelope, timeoutMs: number) => Promise<T>;

/** A client for the whole etcd cluster. It fails over between members, and logs in when etcd requires it. */
export class EtcdClient {
  readonly endpoints: readonly EtcdEndpoint[];
  readonly clock: Clock;
  readonly pin: ClusterPin;
  readonly meter: RequestMeter = new RequestMeter();
  /** The header of etcd's latest response. */
  header: Header__Output = { clusterId: "0", memberId: "0", revision: "0", raftTerm: "0" };
  /** The check that must pass before any request is sent. It is undefined if unsafe versions are accepted. */
  versionCheck: VersionCheck | undefined;
  private readonly endpointOptions: EndpointOptions;
  private readonly timeoutMs: number;
  private preferred = 0;
  /** Counts the failed attempts to renew leases at an endpoint other than the preferred endpoint. */
  private failedDetours = 0;
  private latestToken = "";

  constructor({ urls, tls, user }: EtcdOptions, clock: Clock, timeoutMs: number) {
    this.endpointOptions = { tls, user, clock, meter: this.meter, borrowToken: () => this.latestToken };
    this.endpoints = urls.map((url) => new EtcdEndpoint(url, this.endpointOptions));
    this.pin = new ClusterPin(this.endpoints, clock);
    this.clock = clock;
    this.timeoutMs = timeoutMs;
  }

  /** The round-trip time to the member that receives the requests. */
  get roundTripMs(): number {
    return this.endpoints[this.preferred]!.roundTripMs;
  }

  /** The round-trip time to that member without load. */
  get distanceMs(): number {
    return this.endpoints[this.preferred]!.distanceMs;
  }

  get hasProxy(): boolean {
    return this.endpoints.some(({ isProxy }) => isProxy);
  }

  /**
   * A number that changes whenever etcd may have been restored. A restore breaks direct connections. Connections to a
   * proxy survive it, so there the number follows the clock.
   */
  get period(): number {
    const { endpoints, clock } = this;
    if (this.hasProxy) return Math.floor(clock.nowMs() / PROXY_PERIOD_MS);
    return endpoints.reduce((sum, { disruptions }) => sum + disruptions, this.pin.admissions);
  }

  /** Creates an endpoint for a member that is not configured. It never receives the password. */
  unlistedEndpoint(url: string): EtcdEndpoint {
    return new EtcdEndpoint(url, { ...this.endpointOptions, user: undefined });
  }

  /** Creates the state for one call. Its timeout starts now. */
  newCall(timeoutMs: number = this.timeoutMs): EtcdCall {
    return new EtcdCall(this.clock, timeoutMs);
  }

  /**
   * Sends a unary request, with failover. Rejects with `EtcdError`.
   * @param beforeSend runs before each attempt, once the member has been checked for a restore; throws to give up
   */
  ask<Request, Response extends Done__Output>(
    call: EtcdCall,
    requestKind: RequestKind,
    method: Method<Request, Response>,
    request: Request,
    beforeSend?: () => void,
  ): Promise<Response> {
    return this.exchange(call, requestKind, (connection, envelope, timeoutMs) => {
      beforeSend?.();
      return connection.ask(method, request, envelope, timeoutMs);
    });
  }

  /** Runs a request through `withFailover`, and records the header of the response. */
  async exchange<Response extends Done__Output>(
    call: EtcdCall,
    requestKind: RequestKind,
    attempt: Attempt<Response>,
  ): Promise<Response> {
    const { timeline } = this.pin;
    const before = timeline.progress;
    const response = await this.withFailover(call, requestKind, attempt);
    const { header } = response;
    if (header !== null && header.revision !== "0") {
      this.header = header;
      this.pin.noteRevision(header.revision);
      call.revision = Number(header.revision);
      // Check for a restore of etcd only after a linearizable read or transaction. Other responses, such as those about
      // leases, can have an old revision merely because the member lags.
      if (requestKind !== "local" && "responses" in response) timeline.checkRevision(before, call.revision);
      timeline.advance(before, call.revision);
    }
    return response;
  }

  /** Runs `attempt` against each member in turn, until a member responds or the call's deadline passes. */
  async withFailover<T>(call: EtcdCall, requestKind: RequestKind, attempt: Attempt<T>): Promise<T> {
    const isWrite = requestKind === "conditional" || requestKind === "once";
    const isWatch = requestKind === "watch" || requestKind === "lockWatch";
    let bestError: EtcdError | undefined;
    for (let tries = 1; ; tries++) {
      const endpoint =
        requestKind === "keepAlive" ? this.endpointForRenewals() : this.endpoints[this.preferred]!;
      // Abandon a slow member only if the request is safe to repeat, and no earlier attempt went unanswered. Two slow
      // attempts suggest overload, which a failover would not fix.
      const mayAbandon = requestKind !== "once" && bestError?.code !== "NO_ANSWER";
      try {
        const connection = connectionFor(endpoint, requestKind);
        if (!connection.isVerified || !endpoint.isLoggedIn)
          await this.prepare(call, endpoint, this.pin.verify(endpoint, connection));
        if (this.versionCheck?.hasPassed === false)
          await this.prepare(call, endpoint, this.versionCheck.run());
        if (requestKind !== "local" && this.pin.timeline.isSuspect(connection))
          await this.prepare(call, endpoint, this.examine(endpoint, connection));
        if (!endpoint.isLoggedIn) throw notSent(timedOut(endpoint.url));
        // The checks above may have revealed a proxy.
        if (requestKind === "keepAlive" && !endpoint.renewsLeases) continue;
        const response = endpoint.withToken((token) => {
          this.latestToken = token;
          return attempt(
            connection,
            { token, needsLeader: requestKind !== "local", cluster: this.pin.id },
            call.leftMs,
          );
        });
        return await (isWatch ? response : this.supervise(call, endpoint, response, mayAbandon));
      } catch (error) {
        if (!(error instanceof EtcdError)) throw error;
        call.mayBeApplied ||= isWrite && error.code === "NO_ANSWER";
        if (!error.isTransient) throw error;
        if (error.code !== "TOKEN_OLD") this.avoid(endpoint);
        if (endpoint === this.detour) this.failedDetours += 1;
        // Prefer the error of a reachable member, because it is more informative than a connection failure.
        if (bestError === undefined || error.code !== "UNREACHABLE") bestError = error;
        if ((requestKind === "once" && error.code === "NO_ANSWER") || call.leftMs <= 2 * ROUND_PAUSE_MS)
          throw bestError;
        if (tries % this.endpoints.length === 0) await sleep(this.clock, ROUND_PAUSE_MS);
      }
    }
  }

  /**
   * Returns the endpoint at which leases are renewed.
   * @throws Refused if there is none
   */
  endpointForRenewals(): EtcdEndpoint {
    const preferred = this.endpoints[this.preferred]!;
    const endpoint = preferred.renewsLeases ? preferred : this.detour;
    if (endpoint === undefined) throw new Refused(KvStatus.KV_INVALID, PROXY_CANNOT_RENEW);
    return endpoint;
  }

  /** Switches to the next member if `endpoint` is currently receiving the requests. */
  avoid(endpoint: EtcdEndpoint): void {
    if (this.endpoints[this.preferred] === endpoint)
      this.preferred = (this.preferred + 1) % this.endpoints.length;
  }

  prefer(endpoint: EtcdEndpoint): void {
    if (this.endpoints.includes(endpoint)) this.preferred = this.endpoints.indexOf(endpoint);
  }

  close(): void {
    for (const endpoint of this.endpoints) endpoint.close();
  }

  /** The endpoint at which leases are renewed while the preferred endpoint cannot renew them. */
  private get detour(): EtcdEndpoint | undefined {
    const renewing = this.endpoints.filter(({ renewsLeases }) => renewsLeases);
    return renewing[this.failedDetours % renewing.length];
  }

  private patienceMs({ roundTripMs }: EtcdEndpoint): number {
    return this.timeoutMs * PING_AFTER_SHARE + 4 * roundTripMs;
  }

  private examine(endpoint: EtcdEndpoint, connection: EtcdConnection): Promise<void> {
    const { timeline, id: cluster } = this.pin;
    return endpoint.withToken((token) =>
      timeline.examine(connection, { token, needsLeader: true, cluster }, this.timeoutMs),
    );
  }

  /** Waits for a check of the member. The check continues after a timeout, so a later attempt can use the result. */
  private async prepare(call: EtcdCall, endpoint: EtcdEndpoint, check: Promise<void>): Promise<void> {
    const timeoutMs = Math.min(call.leftMs, 2 * this.patienceMs(endpoint));
    try {
      const isDone = await new Deadline(this.clock, timeoutMs).race(check.then(() => true));
      if (!isDone) throw timedOut(endpoint.url);
    } catch (error) {
      throw hasCode(error, "NO_ANSWER") ? notSent(error) : error;
    }
  }

  /**
   * Waits for a response for as long as the member works, because repeating a slow request elsewhere would only add
   * load. It gives up after an election, which loses the writes that were forwarded to the previous leader.
   */
  private supervise<T>(
    call: EtcdCall,
    endpoint: EtcdEndpoint,
    response: Promise<T>,
    mayAbandon: boolean,
  ): Promise<T> {
    const { clock, header } = this;
    return new Promise((resolve, reject) => {
      let isSettled = false;
      let cancel: () => void;
      const abandon = (): void => reject(timedOut(endpoint.url));
      const ping = (): void => {
        endpoint.ping(this.patienceMs(endpoint)).then(({ raftTerm }) => {
          if (raftTerm !== header.raftTerm) abandon();
          else if (!isSettled) wait();
        }, abandon);
      };
      const wait = (): void => {
        const patienceMs = this.patienceMs(endpoint);
        const { leftMs } = call;
        cancel =
          mayAbandon && leftMs > 2 * patienceMs
            ? clock.after(patienceMs, ping)
            : clock.after(leftMs, abandon);
      };
      wait();
      void response.then(resolve, reject).then(() => {
        isSettled = true;
        cancel();
      });
    });
  }
}

/** Marks a failure that happened before the request itself was sent. */
function notSent({ status, message }: EtcdError): EtcdError {
  return new EtcdError("UNREACHABLE", status, message);
}

function connectionFor(
  { requests, watches, lockWatches, control }: EtcdEndpoint,
  requestKind: RequestKind,
): EtcdConnection {
  if (requestKind === "watch") return watches;
  if (requestKind === "lockWatch") return lockWatches;
  return requestKind === "renewal" || requestKind === "keepAlive" ? control : requests;
}
