import type { Done__Output, Header__Output } from "../gen/etcd.ts";
import type { Clock } from "../ports.ts";
import { type Envelope, EtcdEndpoint, type EtcdTls } from "./endpoint.ts";
import { EtcdError, hasCode } from "./errors.ts";
import { EtcdCall, sleep } from "./etcd-call.ts";
import { AUTHENTICATE, type Method } from "./protocol.ts";

/** How to reach etcd. */
export interface EtcdOptions {
  readonly urls: readonly string[];
  readonly tls: EtcdTls;
  readonly user: { readonly name: string; readonly password: string } | undefined;
}

/**
 * What a request needs, and what sending it again does:
 *
 *     local        any member answers, also without a leader
 *     repeatable   needs a leader; twice is as good as once
 *     conditional  a write that its own checks keep from being applied twice
 *     once         a write that must not be sent again after it may have arrived
 */
export type Manner = "local" | "repeatable" | "conditional" | "once";

export type Attempt<T> = (endpoint: EtcdEndpoint, envelope: Envelope, timeoutMs: number) => Promise<T>;

const ROUND_PAUSE_MS = 100;
/** A member that has handed a write to a dead leader says nothing for seconds: leave time to ask again. */
const FIRST_TRY_SHARE = 1 / 3;

/** All members of etcd as one: turns to the next when one fails, and logs in when etcd asks for it. */
export class EtcdClient {
  readonly endpoints: readonly EtcdEndpoint[];
  readonly clock: Clock;
  /** Of etcd's last answer. */
  header: Header__Output = { clusterId: "0", memberId: "0", revision: "0", raftTerm: "0" };
  private readonly user: EtcdOptions["user"];
  private readonly timeoutMs: number;
  private preferred = 0;
  private token: Promise<string> | undefined;

  constructor({ urls, tls, user }: EtcdOptions, clock: Clock, timeoutMs: number) {
    this.endpoints = urls.map((url) => new EtcdEndpoint(url, tls, clock));
    this.clock = clock;
    this.user = user;
    this.timeoutMs = timeoutMs;
  }

  /** Begins the time of a call. */
  newCall(timeoutMs: number = this.timeoutMs): EtcdCall {
    return new EtcdCall(this.clock, timeoutMs);
  }

  /** @throws EtcdError (the promise) */
  async ask<Request, Response extends Done__Output>(
    call: EtcdCall,
    manner: Manner,
    method: Method<Request, Response>,
    request: Request,
  ): Promise<Response> {
    const response = await this.persist(call, manner, (endpoint, envelope, timeoutMs) =>
      endpoint.ask(method, request, envelope, timeoutMs),
    );
    const { header } = response;
    if (header !== null && header.revision !== "0") {
      this.header = header;
      call.revision = Number(header.revision);
    }
    return response;
  }

  /** Tries one member after the other, until one answers or the call's time is over. */
  async persist<T>(call: EtcdCall, manner: Manner, attempt: Attempt<T>): Promise<T> {
    const isWrite = manner === "conditional" || manner === "once";
    let telling: EtcdError | undefined;
    for (let tries = 1; ; tries++) {
      const endpoint = this.endpoints[this.preferred]!;
      const share = manner === "once" || telling?.code === "NO_ANSWER" ? 1 : FIRST_TRY_SHARE;
      const timeoutMs = Math.min(call.leftMs, this.timeoutMs * share);
      try {
        return await this.at(endpoint, manner, timeoutMs, attempt);
      } catch (error) {
        if (!(error instanceof EtcdError)) throw error;
        call.mayBeApplied ||= isWrite && error.code === "NO_ANSWER";
        if (!error.isPassing) throw error;
        if (error.code !== "TOKEN_OLD") this.avoid(endpoint);
        // A member that answers knows more than one that is down.
        if (telling === undefined || error.code !== "UNREACHABLE") telling = error;
        if ((manner === "once" && error.code === "NO_ANSWER") || call.leftMs <= 2 * ROUND_PAUSE_MS)
          throw telling;
        if (tries % this.endpoints.length === 0) await sleep(this.clock, ROUND_PAUSE_MS);
      }
    }
  }

  /** One try at one member. */
  async at<T>(endpoint: EtcdEndpoint, manner: Manner, timeoutMs: number, attempt: Attempt<T>): Promise<T> {
    this.token ??= this.logIn();
    const { token } = this;
    try {
      return await attempt(endpoint, { token: await token, needsLeader: manner !== "local" }, timeoutMs);
    } catch (error) {
      if (hasCode(error, "TOKEN_OLD") && this.token === token) this.token = undefined;
      throw error;
    }
  }

  /** Requests go to the next member from now on, if they went to this one. */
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

  private async logIn(): Promise<string> {
    if (this.user === undefined) return "";
    const endpoint = this.endpoints[this.preferred]!;
    try {
      const envelope = { token: "", needsLeader: true };
      return (await endpoint.ask(AUTHENTICATE, this.user, envelope, this.timeoutMs / 2)).token;
    } catch (error) {
      if (hasCode(error, "NO_AUTHENTICATION")) return "";
      this.token = undefined;
      this.avoid(endpoint);
      // The request that waits for the token was not sent.
      throw hasCode(error, "NO_ANSWER") ? new EtcdError("UNREACHABLE", error.status, error.message) : error;
    }
  }
}
