import { backoffDelayMs } from "../../../oncrpc/client/backoff.ts";
import { abortedError } from "../../../oncrpc/client/call-table.ts";
import type { ExtendableCallOptions, TimeoutExtender } from "../../../oncrpc/client/pending-calls.ts";
import { RpcCancelledError, RpcTimeoutError } from "../../../oncrpc/errors.ts";
import type { Procedure } from "../../../oncrpc/procedure.ts";
import { KV_SESSION_MIN_MS, KvStatus } from "../../gen/kv.ts";
import { FIRST_CALL_ROUND_TRIPS, LOOKUP_ALLOWANCE_MS } from "../../platform/liveness/timeouts.ts";
import { HISTORY_COMPACTED } from "../../protocol/refusal.ts";
import type { ServerLink } from "../client-world.ts";
import {
  KvCancelledError,
  type KvDeniedError,
  KvRefusedError,
  KvUnavailableError,
  type KvUncertainError,
} from "../errors.ts";
import { CallFailures } from "./call-failures.ts";
import { payloadBytes } from "./call-payload.ts";
import { QUEUE_SHARE } from "./call-queue.ts";
import { type DeliveryLimits, extraReadMs, extraTryMs } from "./delivery-limits.ts";
import type { Endpoint } from "./endpoint.ts";
import { missingRight } from "./missing-right.ts";
import { AGAIN, AS_IT_IS, type Recipient } from "./recipient.ts";
import type { ServerList } from "./server-list.ts";
import { settlesInTime } from "./tasks.ts";
import {
  failureOfAnswer,
  failureOfError,
  failureOfTimeout,
  isDenial,
  isFinal,
  isServerFailure,
  LOOKUP_PENDING,
  OtherClusterError,
  type TryFailure,
} from "./try-failure.ts";

/** The part that the results of all refusable procedures have in common. */
export interface StatusResult {
  readonly header: { readonly cluster: number };
  readonly result: { readonly status: KvStatus };
}

/** Between two rounds over the servers. An election takes some tenths of a second. */
const ROUND_BACKOFF = { minMs: 25, maxMs: 400 };

/** The first try leaves time for another at the next server, however short the time for all is. */
const FIRST_TRY_SHARE = 0.7;
/** The timeout for the request that checks the cluster id. Calls with different deadlines share it. */
const MEET_TIMEOUT_MS = 60_000;

/**
 * One call on its way to an answer.
 *
 * The call goes to the preferred server. If that server cannot be reached, does not answer in time, or says
 * that it cannot help now, the call goes to the next one, and so on in rounds, with a pause after each round,
 * until one answers or the time is up. A write is sent again as it was, with the same session and sequence,
 * so it does not matter how many servers have seen it.
 */
export class Delivery implements TimeoutExtender {
  private readonly servers: ServerList;
  private readonly limits: DeliveryLimits;
  readonly startedMs: number;
  /** By the time of day. */
  private readonly startedAtMs: number;
  private endpoint: Endpoint;
  private tries = 0;
  private tryBeganMs: number;
  /** How long a server waited for a majority before it said that there is none; the longest of all tries. */
  private noMajorityMs = 0;
  /** How long servers have waited since they were asked to. */
  private waitedMs = 0;
  /** How long the call waited before it could be sent. */
  private queuedMs = 0;
  /** The end of the latest extension of the current try, if it has one. */
  private extendedUntilMs: number | undefined;
  /** The size of this call's keys and values. */
  private bytes = 0;
  /** When the current try was sent: the bytes of all calls in flight, and the bytes that its link had received. */
  private uploadBytes = 0;
  private receivedBytes = 0;
  /** The time that was added to the default timeout because a large response was arriving. */
  private downloadMs = 0;
  /** The time that was added to the default timeout because a DNS lookup was pending. */
  private lookupMs = 0;
  private wasMayBeApplied = false;
  /** Created on first use, because most calls succeed immediately. */
  private recordedFailures: CallFailures | undefined;

  constructor(servers: ServerList, limits: DeliveryLimits) {
    this.servers = servers;
    this.limits = limits;
    this.startedMs = servers.world.nowMs();
    this.startedAtMs = servers.world.timeOfDayMs();
    this.tryBeganMs = this.startedMs;
    this.endpoint = servers.preferred;
  }

  /** How long the server is to wait in the next try. */
  get waitMs(): number {
    return this.limits.waitsOnce === true && this.tries > 0 ? 0 : (this.limits.waitMs ?? 0);
  }

  /** The write was sent at least once, and its outcome is not known. */
  get mayBeApplied(): boolean {
    return this.wasMayBeApplied;
  }

  /**
   * Carries out the call, and may be used again with other arguments within the same limits.
   *
   * @returns an answer whose status says what became of the call: neither "unavailable", "busy" nor
   *   "uncertain" (but see `ClientWorld.failsWhenBusy`)
   * @throws KvUnavailableError, KvUncertainError, KvCancelledError
   */
  carryOut<Args, Res extends StatusResult>(procedure: Procedure<Args, Res>, args: Args): Promise<Res> {
    return this.carryOutFor(AS_IT_IS as Recipient<Args, Res, Res>, procedure, args);
  }

  /** The same, with what `recipient` makes of the answer. That saves a write an async function of its own. */
  async carryOutFor<Args, Res extends StatusResult, Outcome>(
    recipient: Recipient<Args, Res, Outcome>,
    procedure: Procedure<Args, Res>,
    args: Args,
  ): Promise<Outcome> {
    const queue = this.limits.usesQueue === true ? this.servers.queue : undefined;
    const bytes = queue === undefined ? 0 : payloadBytes(args);
    this.bytes = bytes;
    if (queue?.tryAdmit(bytes) === false) await this.waitInQueue(bytes);
    try {
      recipient.begin(args);
      const survey = this.servers.survey?.refresh();
      if (survey !== undefined) await this.waitForSurvey(survey);
      for (;;) {
        if (this.servers.isClosed) throw new KvCancelledError("CLOSED", this.mayBeApplied);
        const { endpoint } = this;
        const { rpc } = endpoint;
        let res: Res;
        let isCalled = false;
        try {
          if (this.mustMeet(endpoint)) await this.meet(endpoint, rpc);
          this.requireMemory();
          isCalled = true;
          this.uploadBytes = this.servers.queue.bytesInFlight;
          this.receivedBytes = rpc.receivedBytes;
          res = await rpc.call(procedure, args, this.callOptions());
          this.requireCluster(endpoint, rpc, res.header.cluster);
        } catch (error) {
          await this.moveOn(rpc, this.failureOf(error, isCalled, procedure, args));
          continue;
        }
        if (!isFinal(res.result.status, this.mayBeApplied, this.servers.world.failsWhenBusy === true)) {
          await this.moveOn(rpc, failureOfAnswer(res.result));
          continue;
        }
        if (this.tries > 0) this.servers.prefer(endpoint);
        if (queue !== undefined) {
          endpoint.lastCompleted.sentMs = this.tryBeganMs;
          endpoint.lastCompleted.answeredMs = this.servers.world.nowMs();
        }
        const outcome = recipient.take(res);
        if (outcome !== AGAIN) return outcome;
      }
    } finally {
      queue?.release(bytes);
      recipient.end();
    }
  }

  /**
   * Extends a try by the time that the data on its connection may need. It is also extended while the server works
   * through a backlog, which it shows by completing calls that are about as old as this one. If the server completes
   * much newer calls, a small call is stuck and must move on. Dead connections are detected by the link instead.
   */
  extensionMs(tryMs: number): number {
    const { lastCompleted, rpc } = this.endpoint;
    const { world } = this.servers;
    const marginMs = tryMs / 2;
    const isOvertaken = lastCompleted.sentMs > this.tryBeganMs + marginMs;
    const bytes = isOvertaken ? this.bytes : this.uploadBytes + rpc.receivedBytes - this.receivedBytes;
    if (world.extendsTimeouts === true && !this.limits.isWrite && !isOvertaken)
      this.downloadMs = Math.max(this.downloadMs, extraReadMs(rpc.receivedBytes - this.receivedBytes));
    const distanceMs = this.limits.usesQueue === true && !isOvertaken ? this.endpoint.slowStartMs : 0;
    const transferMs = world.isInProcess === true ? 0 : extraTryMs(bytes) + distanceMs;
    let untilMs = transferMs > 0 ? this.tryBeganMs + tryMs + transferMs : Number.NEGATIVE_INFINITY;
    if (this.limits.usesQueue === true && !isOvertaken)
      untilMs = Math.max(untilMs, lastCompleted.answeredMs + marginMs);
    const limitMs = world.isInProcess === true ? Number.POSITIVE_INFINITY : this.remainingMs() + this.waitMs;
    const extensionMs = Math.min(untilMs - world.nowMs(), limitMs);
    if (extensionMs > 0) this.extendedUntilMs = world.nowMs() + extensionMs;
    return extensionMs;
  }

  /** Lets a client's first calls start at the nearest server. Half of the time is kept for the call itself. */
  private async waitForSurvey(survey: Promise<void>): Promise<void> {
    const { world } = this.servers;
    await settlesInTime(world, survey, this.remainingMs() / 2, this.limits.signal);
    this.endpoint = this.servers.preferred;
    this.tryBeganMs = world.nowMs();
    this.queuedMs = this.tryBeganMs - this.startedMs;
  }

  /** @throws KvCancelledError or KvUnavailableError if the call leaves the queue without being admitted */
  private async waitInQueue(bytes: number): Promise<void> {
    const { servers } = this;
    const { timeoutMs, signal } = this.limits;
    const queuedAtMs = servers.world.nowMs();
    const isAdmitted = await servers.queue.wait(bytes, timeoutMs * QUEUE_SHARE, signal);
    this.endpoint = servers.preferred;
    this.tryBeganMs = servers.world.nowMs();
    this.queuedMs = this.tryBeganMs - queuedAtMs;
    if (isAdmitted) return;
    if (signal?.aborted) throw new KvCancelledError("ABORTED", false, signal.reason);
    if (servers.isClosed) throw new KvCancelledError("CLOSED", false);
    const reason = `the call was not sent, because it waited ${Math.round(this.queuedMs)} ms behind earlier calls`;
    throw new KvUnavailableError(`${reason}; make fewer calls at a time, or allow a longer timeout`, [
      { server: this.endpoint.address, reason },
    ]);
  }

  /**
   * @param isCalled  false if the error comes from `meet`, before the call itself was made
   * @throws KvCancelledError
   */
  private failureOf<Args>(
    error: unknown,
    isCalled: boolean,
    procedure: Procedure<Args, StatusResult>,
    args: Args,
  ): TryFailure {
    if (error instanceof RpcCancelledError) this.throwIfOwn(error, isCalled);
    const failure = { ...failureOfError(error), ...(!isCalled && { mayBeApplied: false }) };
    if (isDenial(error) && this.servers.world.isPlain !== true)
      this.failures.missing = missingRight(procedure, args);
    if (!(error instanceof RpcTimeoutError)) return failure;
    const tryMs =
      this.extendedUntilMs === undefined ? error.timeoutMs : this.extendedUntilMs - this.tryBeganMs;
    return failureOfTimeout(failure, tryMs, this.noMajorityMs);
  }

  /**
   * Before a write is sent over a new connection, makes sure that the same cluster as before answers there.
   * An answer of another cluster to a read does no harm: the answer names its cluster.
   */
  private mustMeet(endpoint: Endpoint): boolean {
    const { cluster } = this.servers;
    return this.limits.isWrite && cluster !== 0 && !endpoint.hasMet(cluster);
  }

  private async meet(endpoint: Endpoint, link: ServerLink): Promise<void> {
    // Other calls may wait for the same answer, so it cannot be cancelled.
    const cluster = endpoint.ask({ timeoutMs: MEET_TIMEOUT_MS });
    const { signal } = this.limits;
    const timeoutMs = this.tryTimeoutMs();
    if (!(await settlesInTime(this.servers.world, cluster, timeoutMs, signal))) {
      if (signal?.aborted) throw abortedError("KV_STATUS", signal, false);
      throw new RpcTimeoutError(`KV_STATUS: no reply from ${endpoint.address}`, timeoutMs, false);
    }
    this.queuedMs = this.servers.world.nowMs() - this.startedMs;
    this.requireCluster(endpoint, link, await cluster);
  }

  /** @throws OtherClusterError */
  private requireCluster(endpoint: Endpoint, link: ServerLink, cluster: number): void {
    if (cluster === 0) return;
    if (this.servers.cluster === 0) this.servers.cluster = cluster;
    endpoint.heardOf(cluster, link);
    if (cluster !== this.servers.cluster) throw new OtherClusterError();
  }

  /**
   * A session is forgotten some time after its last write, and then the write would be applied again. The
   * clock by which time-outs are measured stands still while the machine sleeps; the time of day does not.
   */
  private requireMemory(): void {
    if (this.mayBeApplied && this.servers.world.timeOfDayMs() - this.startedAtMs >= KV_SESSION_MIN_MS)
      throw this.noAnswer();
  }

  /** The error for an answer that is neither success nor any use in asking again. */
  refusal({ status, message = "" }: { status: KvStatus; message?: string }): KvRefusedError {
    if (status === KvStatus.KV_OK) throw new TypeError("KV_OK is not a refusal");
    // KV_GET and KV_RANGE are older than the status.
    const isCompacted = status === KvStatus.KV_INVALID && message.startsWith(HISTORY_COMPACTED);
    return new KvRefusedError(this.endpoint.address, isCompacted ? KvStatus.KV_COMPACTED : status, message);
  }

  /** The error for a call without an answer, at this moment. */
  noAnswer(): KvUnavailableError | KvUncertainError | KvDeniedError | KvRefusedError {
    const elapsedMs = Math.round(this.servers.world.nowMs() - this.startedMs);
    return this.failures.toError(this.mayBeApplied, elapsedMs);
  }

  private get failures(): CallFailures {
    this.recordedFailures ??= new CallFailures(this.servers.endpoints.length);
    return this.recordedFailures;
  }

  private callOptions(): ExtendableCallOptions {
    const { signal } = this.limits;
    const timeoutMs = this.waitMs + this.tryTimeoutMs();
    return signal === undefined ? { timeoutMs, extender: this } : { timeoutMs, extender: this, signal };
  }

  private tryTimeoutMs(): number {
    const { timeoutMs, tryTimeoutMs } = this.limits;
    const count = this.servers.endpoints.length;
    const isFirst = this.tries === 0;
    const leftMs = Math.max(isFirst ? timeoutMs - this.queuedMs : this.remainingMs(), 1);
    const shareMs = isFirst && count > 1 ? leftMs * FIRST_TRY_SHARE : leftMs;
    const roundMs = tryTimeoutMs * 2 ** Math.floor(this.tries / count);
    const latencyMs = FIRST_CALL_ROUND_TRIPS * this.endpoint.rpc.roundTripMs;
    return Math.min(leftMs, Math.max(Math.min(roundMs, shareMs), latencyMs));
  }

  remainingMs(): number {
    const { timeoutMs, waitedLimitMs = this.waitedMs } = this.limits;
    const { world } = this.servers;
    const distanceMs =
      world.extendsTimeouts === true && this.limits.usesQueue === true ? this.endpoint.slowStartMs : 0;
    const extraMs = distanceMs + this.downloadMs + this.lookupMs + Math.min(this.waitedMs, waitedLimitMs);
    return this.startedMs + timeoutMs + extraMs - world.nowMs();
  }

  private failed(failure: TryFailure): void {
    this.failures.add(this.endpoint, failure);
    this.waitedMs += Math.min(this.waitMs, this.servers.world.nowMs() - this.tryBeganMs);
    this.tries += 1;
    this.extendedUntilMs = undefined;
    if (failure.status === KvStatus.KV_UNAVAILABLE) {
      this.noMajorityMs = Math.max(this.noMajorityMs, this.servers.world.nowMs() - this.tryBeganMs);
    }
    if (this.limits.isWrite && failure.mayBeApplied) this.wasMayBeApplied = true;
  }

  private failedInLookup(failure: TryFailure): void {
    const { world } = this.servers;
    if (world.extendsTimeouts === true)
      this.lookupMs = Math.min(world.nowMs() - this.startedMs, LOOKUP_ALLOWANCE_MS);
    this.failed({ ...failure, reason: LOOKUP_PENDING });
  }

  /** Turns to the next server, after a pause where it was the last of a round. */
  private async moveOn(link: ServerLink, failure: TryFailure): Promise<void> {
    if (this.endpoint.pendingLookup === undefined) this.failed(failure);
    else this.failedInLookup(failure);
    if (isServerFailure(failure)) this.endpoint.leaveAddress(link);
    const { servers } = this;
    const remainingMs = this.remainingMs();
    // Or calls with a short time-out would never get past the servers that hang.
    if (remainingMs <= 0 && servers.preferred.lastCompleted.answeredMs <= this.startedMs)
      servers.prefer(this.tries === 1 ? servers.after(this.endpoint) : this.endpoint);
    if (remainingMs <= 0 || this.failures.isHopeless()) throw this.noAnswer();
    this.endpoint = servers.after(this.endpoint);
    if (this.tries % servers.endpoints.length === 0) {
      if (remainingMs <= ROUND_BACKOFF.minMs || this.wouldEndUncertain(remainingMs)) throw this.noAnswer();
      const delayMs = backoffDelayMs(
        this.tries / servers.endpoints.length,
        servers.world.random(),
        ROUND_BACKOFF,
      );
      await servers.pauses.wait(Math.min(delayMs, remainingMs / 2), this.limits.signal);
    }
    this.tryBeganMs = this.servers.world.nowMs();
  }

  /**
   * Servers have said, after they had waited for a majority, that there is none. They would wait as long
   * again; without the time to hear them say so, a write that has certainly not been applied would become one
   * that may have been.
   */
  private wouldEndUncertain(remainingMs: number): boolean {
    // Another server of the same host name may have a majority.
    if (this.tries === 1 && this.endpoint.hasSeveralServers) return false;
    return this.limits.isWrite && !this.mayBeApplied && remainingMs < this.noMajorityMs;
  }

  /** Without this, callers that always cancel before a try ends would never get past a hung server. */
  private leaveStalledServer(): void {
    const { servers, endpoint } = this;
    if (this.tries > 0) servers.prefer(endpoint);
    else if (
      this.waitMs === 0 &&
      endpoint === servers.preferred &&
      endpoint.isStalledAfterCancel(this.tryBeganMs)
    )
      servers.prefer(servers.after(endpoint));
  }

  /** Throws if the caller has cancelled the call or closed the client. */
  private throwIfOwn(error: RpcCancelledError, isCalled: boolean): void {
    const uncertain = this.limits.isWrite && (this.mayBeApplied || (isCalled && error.sent));
    if (error.code === "CALL_ABORTED") {
      this.leaveStalledServer();
      throw new KvCancelledError("ABORTED", uncertain, error.cause);
    }
    if (this.servers.isClosed) throw new KvCancelledError("CLOSED", uncertain);
  }
}
