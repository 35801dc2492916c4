/**
 * This folder takes a client's call to a server: it queues the call, chooses the server, retries and fails over, and
 * uses sessions to apply each write at most once. Start reading at `Delivery.send`. `attempt.ts` has the timeout rule.
 *
 * Tested in `test/kv/client/calls/failover.test.ts` and `test/kv/client/calls/exactly-once.test.ts`.
 */

import { backoffDelayMs } from "../../../oncrpc/client/backoff.ts";
import { abortedError } from "../../../oncrpc/client/call-table.ts";
import type { TimeoutExtender } from "../../../oncrpc/client/pending-calls.ts";
import { RpcCancelledError, RpcTimeoutError } from "../../../oncrpc/errors.ts";
import type { Procedure } from "../../../oncrpc/procedure.ts";
import { KV_SESSION_MIN_MS, KvStatus } from "../../gen/kv.ts";
import { Deadline } from "../../platform/deadline.ts";
import { isDenial } from "../../platform/liveness/failure-reason.ts";
import { networkMs } from "../../platform/liveness/timeouts.ts";
import { HISTORY_COMPACTED } from "../../protocol/frozen-texts.ts";
import type { ServerLink } from "../client-world.ts";
import {
  KvCancelledError,
  type KvDeniedError,
  KvRefusedError,
  KvUnavailableError,
  type KvUncertainError,
} from "../errors.ts";
import { CLUSTER_ID_TIMEOUT_MS, FIRST_TRY_SHARE, QUEUE_SHARE, ROUND_BACKOFF } from "../policy.ts";
import { Attempt } from "./attempt.ts";
import { CallFailures } from "./call-failures.ts";
import { payloadBytes } from "./call-payload.ts";
import { queueTimeoutError } from "./call-queue.ts";
import { areCallsObserved, CallReport } from "./call-report.ts";
import type { DeliveryLimits } from "./delivery-limits.ts";
import type { Endpoint } from "./endpoint.ts";
import { missingRight } from "./missing-right.ts";
import { AGAIN, PASS_THROUGH, type Recipient } from "./recipient.ts";
import type { ServerList } from "./server-list.ts";
import {
  AFTER_UNCERTAIN_ATTEMPT,
  failureOfAnswer,
  failureOfError,
  failureOfTimeout,
  isFinal,
  isServerFailure,
  isTurnedAway,
  isUnknownProcedure,
  LOOKUP_PENDING,
  OtherClusterError,
  type TryFailure,
  wasDenied,
  wasRevoked,
} from "./try-failure.ts";

/** The fields that all responses with a status have in common. */
export interface StatusResult {
  readonly header: { readonly cluster: number; readonly server: number };
  readonly result: { readonly status: KvStatus };
}

/**
 * One call, including its retries.
 *
 * The call goes to the preferred server. If that server is unreachable, makes no progress or is unavailable, the call
 * moves to the next server. It pauses after each round, and ends with a result or at its deadline. Every attempt of a
 * write has the same session and sequence number, so the write is applied at most once.
 */
export class Delivery implements TimeoutExtender {
  readonly servers: ServerList;
  readonly limits: DeliveryLimits;
  /** The time from which the timeout counts. */
  startedMs: number;
  /** The start of the call on the wall clock, which also runs while the machine sleeps. */
  private startedAtMs: number;
  /** The server of the current attempt. */
  endpoint: Endpoint;
  attemptStartedMs: number;
  /** Called before the retry of an attempt that may have been applied. It can change the arguments in place. */
  onUncertainRetry: (() => void) | undefined;
  private attempt: Attempt | undefined;
  /** The cluster id of the current attempt's server, or 0 if it is unknown. */
  private attemptCluster = 0;
  /** How long the current attempt may last, if progress has extended it. */
  private extendedMs: number | undefined;
  private tries = 0;
  /** The longest time that a server took to give up, for example because it has no quorum. */
  private giveUpMs = 0;
  /** The time that failed attempts spent in long polls. It does not count towards the timeout. */
  private waitedMs = 0;
  /** The largest download of any attempt, and the time spent waiting for DNS. A `DeadlineExtension` allows for both. */
  private downloadedBytes = 0;
  private lookupMs = 0;
  private wasMayBeApplied = false;
  /** The failures of this call's attempts. Created on first use, because most calls succeed immediately. */
  private recordedFailures: CallFailures | undefined;

  constructor(servers: ServerList, limits: DeliveryLimits) {
    this.servers = servers;
    this.limits = limits;
    this.startedMs = servers.world.nowMs();
    this.startedAtMs = servers.world.timeOfDayMs();
    this.attemptStartedMs = this.startedMs;
    this.endpoint = servers.preferred;
  }

  /** How long the next attempt's long poll may wait at the server, or 0 if it is not a long poll. */
  get waitMs(): number {
    return this.limits.waitsOnce === true && this.tries > 0 ? 0 : (this.limits.waitMs ?? 0);
  }

  /** The write was sent at least once, and its outcome is not known. */
  get mayBeApplied(): boolean {
    return this.wasMayBeApplied;
  }

  /**
   * Sends the call until a server returns a final status. Calling this again shares the same deadline.
   *
   * @returns a response whose status is not unavailable, uncertain or busy (but see `CallPolicy.isInProcess`)
   * @throws KvUnavailableError, KvUncertainError, KvCancelledError
   */
  carryOut<Args, Res extends StatusResult>(procedure: Procedure<Args, Res>, args: Args): Promise<Res> {
    return this.send(PASS_THROUGH as Recipient<Args, Res, Res>, procedure, args);
  }

  /**
   * Sends the call until a server returns a final status, and lets `recipient` convert the response into the result.
   * That needs one promise fewer than awaiting `carryOut` and converting afterwards.
   */
  send<Args, Res extends StatusResult, Outcome>(
    recipient: Recipient<Args, Res, Outcome>,
    procedure: Procedure<Args, Res>,
    args: Args,
  ): Promise<Outcome> {
    if (!areCallsObserved()) return this.deliver(recipient, procedure, args);
    const report = new CallReport(
      this.servers.world,
      procedure.name,
      this.limits.options?.inBackground === true,
    );
    const running = this.deliver(recipient, procedure, args, report);
    const gaveUp = this.limits.options?.queueSignal;
    return gaveUp === undefined ? report.follow(running) : report.followUntil(gaveUp, running);
  }

  private deliver<Args, Res extends StatusResult, Outcome>(
    recipient: Recipient<Args, Res, Outcome>,
    procedure: Procedure<Args, Res>,
    args: Args,
    report?: CallReport,
  ): Promise<Outcome> {
    const queue = this.limits.usesQueue === true ? this.servers.queue : undefined;
    const bytes = queue === undefined ? 0 : payloadBytes(args);
    const endWrite = this.limits.isWrite ? this.limits.writes?.begin() : undefined;
    return queue === undefined || queue.tryAdmit(bytes)
      ? this.tryServers(recipient, procedure, args, bytes, endWrite, report)
      : this.queueThenTryServers(recipient, procedure, args, bytes, endWrite, report);
  }

  /** This is not an `async` function, because a backlog can hold many thousands of calls, and each would keep a frame. */
  private queueThenTryServers<Args, Res extends StatusResult, Outcome>(
    recipient: Recipient<Args, Res, Outcome>,
    procedure: Procedure<Args, Res>,
    args: Args,
    bytes: number,
    endWrite: (() => void) | undefined,
    report: CallReport | undefined,
  ): Promise<Outcome> {
    return this.waitInQueue(bytes).then((isAdmitted) => {
      const queuedMs = this.leaveQueue();
      if (report !== undefined) report.queuedMs = queuedMs;
      if (isAdmitted) return this.tryServers(recipient, procedure, args, bytes, endWrite, report);
      endWrite?.();
      throw this.notAdmitted(queuedMs);
    });
  }

  private async tryServers<Args, Res extends StatusResult, Outcome>(
    recipient: Recipient<Args, Res, Outcome>,
    procedure: Procedure<Args, Res>,
    args: Args,
    bytes: number,
    endWrite: (() => void) | undefined,
    report: CallReport | undefined,
  ): Promise<Outcome> {
    const queue = this.limits.usesQueue === true ? this.servers.queue : undefined;
    const admittedMs = this.attemptStartedMs;
    try {
      const preparation = recipient.begin(args);
      if (preparation !== undefined) await this.waitBeforeFirstAttempt(preparation);
      const survey = this.servers.survey?.refresh();
      if (survey !== undefined) await this.waitForSurvey(survey);
      for (;;) {
        if (this.servers.isClosed) throw new KvCancelledError("CLOSED", this.mayBeApplied);
        const { endpoint } = this;
        const { rpc } = endpoint;
        report?.noteAttempt(endpoint.address);
        let res: Res;
        let isCalled = false;
        try {
          this.attemptCluster = endpoint.cluster;
          if (this.mustVerifyCluster()) {
            this.recordCluster(endpoint, rpc, await this.requestClusterId(endpoint));
            if (this.servers.isOtherCluster(this.attemptCluster)) throw new OtherClusterError(false);
          }
          this.requireLiveSession();
          isCalled = true;
          this.attempt = new Attempt(this, rpc, this.idleLimitMs(), bytes);
          res = await rpc.call(procedure, args, this.attempt);
          this.recordCluster(endpoint, rpc, res.header.cluster);
          if (this.servers.isOtherCluster(this.attemptCluster))
            throw new OtherClusterError(!isTurnedAway(res.result.status));
        } catch (error) {
          await this.moveOn(rpc, this.failureOf(error, isCalled, procedure, args));
          continue;
        }
        if (!isFinal(res.result.status, this.mayBeApplied, this.servers.policy.isInProcess === true)) {
          await this.moveOn(rpc, failureOfAnswer(res.result));
          continue;
        }
        if (this.tries > 0) this.servers.prefer(endpoint);
        if (res.result.status !== KvStatus.KV_OTHER_CLUSTER) this.servers.bindTo(res.header.cluster);
        if (endpoint.serverId === undefined && this.servers.endpoints.length > 1)
          endpoint.recordServerId(res.header.server, procedure.proc, rpc);
        if (queue !== undefined) {
          endpoint.lastCompleted.sentMs = this.attemptStartedMs;
          endpoint.lastCompleted.answeredMs = this.servers.world.nowMs();
        } else if (this.limits.finishesDownload === true) {
          endpoint.lastPoll.answeredMs = this.servers.world.nowMs();
        }
        if (report !== undefined) report.status = res.result.status;
        const outcome = recipient.take(res);
        if (outcome !== AGAIN) return outcome;
      }
    } finally {
      queue?.release(bytes, admittedMs);
      recipient.end();
      endWrite?.();
    }
  }

  /**
   * Returns how much longer the attempt may run because it has made progress. The RPC client calls this when the
   * attempt's timer expires.
   */
  extensionMs(): number {
    const { world, policy } = this.servers;
    const { endMs, receivedBytes } = this.attempt!;
    if (!this.limits.isWrite) this.downloadedBytes = Math.max(this.downloadedBytes, receivedBytes);
    const nowMs = world.nowMs();
    const isUnlimited = policy.isInProcess === true || this.limits.finishesDownload === true;
    const { options, timeoutMs } = this.limits;
    const backlogEndMs =
      options?.outlastsQueue === true ? this.endpoint.lastCompleted.answeredMs + timeoutMs : nowMs;
    const limitMs = isUnlimited
      ? Number.POSITIVE_INFINITY
      : Math.max(this.remainingMs() + this.waitMs, backlogEndMs - nowMs);
    const extensionMs = Math.min(endMs - nowMs, limitMs);
    if (extensionMs > 0) this.extendedMs = nowMs + extensionMs - this.attemptStartedMs;
    return extensionMs;
  }

  /**
   * Waits for the first measurement of the servers' latencies, so that the call can start at the nearest server. Half
   * of the timeout is kept for the call itself.
   */
  private waitForSurvey(survey: Promise<void>): Promise<void> {
    const deadline = new Deadline(this.servers.world, this.remainingMs() / 2, this.limits.signal);
    return this.waitBeforeFirstAttempt(deadline.race(survey));
  }

  private async waitBeforeFirstAttempt(wait: Promise<void>): Promise<void> {
    await wait;
    this.endpoint = this.servers.preferred;
    this.attemptStartedMs = this.servers.world.nowMs();
  }

  /** Resolves to false if the call leaves the queue without being admitted. */
  private waitInQueue(bytes: number): Promise<boolean> {
    const { servers, limits } = this;
    const lastProgressMs = limits.options?.outlastsQueue === true ? servers.lastCompletedMs : undefined;
    this.attemptStartedMs = servers.world.nowMs();
    return servers.queue.wait(bytes, limits.timeoutMs * QUEUE_SHARE, this.queueSignal, lastProgressMs);
  }

  private get queueSignal(): AbortSignal | undefined {
    return this.limits.options?.queueSignal ?? this.limits.signal;
  }

  /** Prepares the attempt that follows a wait in the queue. Returns the duration of the wait. */
  private leaveQueue(): number {
    const { servers, attemptStartedMs: queuedAtMs } = this;
    this.endpoint = servers.preferred;
    this.attemptStartedMs = servers.world.nowMs();
    if (this.limits.options?.outlastsQueue === true && !this.mayBeApplied) {
      this.startedMs = Math.max(this.startedMs, servers.lastCompletedMs());
      this.startedAtMs = servers.world.timeOfDayMs();
    }
    return this.attemptStartedMs - queuedAtMs;
  }

  private notAdmitted(queuedMs: number): KvCancelledError | KvUnavailableError {
    const signal = this.queueSignal;
    if (signal?.aborted) return new KvCancelledError("ABORTED", false, signal.reason);
    if (this.servers.isClosed) return new KvCancelledError("CLOSED", false);
    const reason = `the call was not sent, because it waited ${Math.round(queuedMs)} ms behind earlier calls`;
    return queueTimeoutError(reason, [{ server: this.endpoint.address, reason }]);
  }

  /**
   * Classifies the error of an attempt.
   * @param isCalled  false if the error comes from the check of the cluster id, before the request itself was sent
   * @throws KvCancelledError if the call was cancelled or the client was closed
   */
  private failureOf<Args>(
    error: unknown,
    isCalled: boolean,
    procedure: Procedure<Args, StatusResult>,
    args: Args,
  ): TryFailure {
    // A server has no cluster id until its cluster has formed, but the response to a concurrent call may have shown it.
    if (isCalled) this.attemptCluster ||= this.endpoint.verifiedCluster;
    if (error instanceof RpcCancelledError) this.throwIfCancelled(error, isCalled);
    const failure = { ...failureOfError(error), ...(!isCalled && { mayBeApplied: false }) };
    if (isDenial(error) && this.servers.policy.isPlain !== true)
      this.failures.missing = missingRight(procedure, args);
    if (!(error instanceof RpcTimeoutError)) return failure;
    return failureOfTimeout(failure, this.extendedMs ?? error.timeoutMs, this.giveUpMs);
  }

  /**
   * Whether the connection's cluster id must be checked before the request is sent. Only writes need this, because the
   * response to a read contains the id and can be discarded.
   */
  private mustVerifyCluster(): boolean {
    const { servers, attemptCluster } = this;
    if (!this.limits.isWrite) return false;
    return attemptCluster === 0 || servers.isOtherCluster(attemptCluster);
  }

  private async requestClusterId(endpoint: Endpoint): Promise<number> {
    const { signal } = this.limits;
    if (signal?.aborted) throw abortedError("KV_STATUS", signal, false);
    // The request for the cluster id gets no abort signal, because other calls may share it.
    const response = endpoint.requestClusterId({ timeoutMs: CLUSTER_ID_TIMEOUT_MS });
    const timeoutMs = this.idleLimitMs();
    const cluster = await new Deadline(this.servers.world, timeoutMs, signal).race(response);
    if (cluster === undefined) {
      if (signal?.aborted) throw abortedError("KV_STATUS", signal, false);
      throw new RpcTimeoutError(`KV_STATUS: no reply from ${endpoint.address}`, timeoutMs, false);
    }
    this.attemptStartedMs = this.servers.world.nowMs();
    return cluster;
  }

  /** Records the cluster id of a response. */
  private recordCluster(endpoint: Endpoint, link: ServerLink, cluster: number): void {
    this.attemptCluster = cluster;
    if (cluster === 0) return;
    this.servers.shared.hasReachedServer = true;
    endpoint.recordCluster(cluster, link);
  }

  /**
   * Throws if the servers may have forgotten an uncertain write's session, because a retry could apply it twice. This
   * reads the wall clock, because the monotonic clock stops while the machine sleeps.
   */
  private requireLiveSession(): void {
    if (this.mayBeApplied && this.servers.world.timeOfDayMs() - this.startedAtMs >= KV_SESSION_MIN_MS)
      throw this.noAnswer();
  }

  /** Returns the error for a server's final rejection of the call. */
  refusal({ status, message = "" }: { status: KvStatus; message?: string }): KvRefusedError {
    if (status === KvStatus.KV_OK) throw new TypeError("KV_OK is not a refusal");
    // Recognize a compacted revision by the message, because KV_GET and KV_RANGE return KV_INVALID for it.
    const isCompacted = status === KvStatus.KV_INVALID && message.startsWith(HISTORY_COMPACTED);
    const error = new KvRefusedError(
      this.endpoint.address,
      isCompacted ? KvStatus.KV_COMPACTED : status,
      message,
    );
    if (this.mayBeApplied) AFTER_UNCERTAIN_ATTEMPT.add(error);
    return error;
  }

  /** Returns the error for giving up now, which lists the latest failure on each server. */
  noAnswer(): KvUnavailableError | KvUncertainError | KvDeniedError | KvRefusedError {
    const elapsedMs = Math.round(this.servers.world.nowMs() - this.startedMs);
    return this.failures.toError(this.mayBeApplied, elapsedMs);
  }

  private get failures(): CallFailures {
    this.recordedFailures ??= new CallFailures(this.servers.endpoints.length);
    return this.recordedFailures;
  }

  /** How long the next attempt may go without progress. */
  private idleLimitMs(): number {
    const count = this.servers.endpoints.length;
    const leftMs = Math.max(this.remainingMs(this.attemptStartedMs), 1);
    const shareMs = this.tries === 0 && count > 1 ? leftMs * FIRST_TRY_SHARE : leftMs;
    const roundMs = this.limits.tryTimeoutMs * 2 ** Math.floor(this.tries / count);
    return Math.min(leftMs, Math.max(Math.min(roundMs, shareMs), networkMs(this.endpoint.rpc, 0)));
  }

  /** The time until the call's deadline. */
  remainingMs(nowMs: number = this.servers.world.nowMs()): number {
    const { timeoutMs, usesQueue, waitedLimitMs = this.waitedMs } = this.limits;
    const roundTripMs = usesQueue === true ? this.endpoint.roundTripMs : 0;
    const extraMs =
      this.servers.policy.deadline?.extraMs(roundTripMs, this.downloadedBytes, this.lookupMs) ?? 0;
    return timeoutMs + extraMs + Math.min(this.waitedMs, waitedLimitMs) - (nowMs - this.startedMs);
  }

  private failed(failure: TryFailure): void {
    this.failures.add(this.endpoint, failure);
    this.limits.onFailure?.(this.failures.text);
    this.waitedMs += Math.min(this.waitMs, this.servers.world.nowMs() - this.attemptStartedMs);
    this.tries += 1;
    this.extendedMs = undefined;
    if (failure.status === KvStatus.KV_UNAVAILABLE || failure.status === KvStatus.KV_UNCERTAIN) {
      this.giveUpMs = Math.max(this.giveUpMs, this.servers.world.nowMs() - this.attemptStartedMs);
    }
    if (this.limits.isWrite && failure.mayBeApplied) this.wasMayBeApplied = true;
    if (this.mayBeApplied) this.servers.bindTo(this.attemptCluster);
  }

  private failedInLookup(failure: TryFailure): void {
    this.lookupMs = this.servers.world.nowMs() - this.startedMs;
    this.failed({ ...failure, reason: LOOKUP_PENDING });
  }

  /** Records a failure and selects the next server, with a pause after each round. Throws if the call must give up. */
  private async moveOn(link: ServerLink, failure: TryFailure): Promise<void> {
    if (this.endpoint.pendingLookup === undefined) this.failed(failure);
    else this.failedInLookup(failure);
    if (this.limits.hasFallback === true && isUnknownProcedure(failure.error) && !this.mayBeApplied)
      throw new KvUnavailableError(failure.reason, [], undefined, failure.error);
    if (isServerFailure(failure)) this.endpoint.leaveAddress(link);
    if (wasDenied(failure) || wasRevoked(failure)) this.endpoint.noteDenial(link);
    const { servers } = this;
    // A concurrent call has bound the client to another cluster, in which a retry could apply the write a second time.
    if (this.limits.isWrite && failure.mayBeApplied && servers.isOtherCluster(this.attemptCluster))
      throw this.noAnswer();
    const remainingMs = this.remainingMs();
    // Later calls start at another server. Otherwise, calls with a short timeout would never get past hung servers.
    if (remainingMs <= 0 && servers.preferred.lastCompleted.answeredMs <= this.startedMs)
      servers.prefer(this.tries === 1 ? servers.after(this.endpoint) : this.endpoint);
    if (remainingMs <= 0 || this.failures.isHopeless()) throw this.noAnswer();
    this.endpoint = servers.after(this.endpoint);
    if (this.tries % servers.endpoints.length === 0) {
      if (remainingMs <= ROUND_BACKOFF.minMs || this.wouldTimeOut(remainingMs)) throw this.noAnswer();
      const delayMs = backoffDelayMs(
        this.tries / servers.endpoints.length,
        servers.world.random(),
        ROUND_BACKOFF,
      );
      await servers.pauses.wait(Math.min(delayMs, remainingMs / 2), this.limits.signal);
    }
    if (failure.mayBeApplied) this.onUncertainRetry?.();
    this.attemptStartedMs = this.servers.world.nowMs();
  }

  /**
   * Whether too little time is left for a server to report again that it has no quorum. Another attempt would time out,
   * and turn a write that was certainly not applied into an uncertain write. Within a server, it would count the request twice.
   */
  private wouldTimeOut(remainingMs: number): boolean {
    // Allow a second attempt if the host name has several servers, because another of them may have a quorum.
    if (this.tries === 1 && this.endpoint.hasSeveralServers) return false;
    const isCertain = this.limits.isWrite && !this.mayBeApplied;
    return (isCertain || this.servers.policy.isInProcess === true) && remainingMs < this.giveUpMs;
  }

  /**
   * After a cancellation, directs later calls away from a stalled server. Otherwise, callers that always cancel before
   * an attempt ends would never get past it.
   */
  private leaveStalledServer(): void {
    const { servers, endpoint } = this;
    if (this.tries > 0) servers.prefer(endpoint);
    else if (
      this.waitMs === 0 &&
      endpoint === servers.preferred &&
      endpoint.isStalledAfterCancel(this.attemptStartedMs)
    )
      servers.prefer(servers.after(endpoint));
  }

  /** Throws if the caller has cancelled the call or closed the client. */
  private throwIfCancelled(error: RpcCancelledError, isCalled: boolean): void {
    const uncertain = this.limits.isWrite && (this.mayBeApplied || (isCalled && error.sent));
    this.wasMayBeApplied = uncertain;
    if (error.code === "CALL_ABORTED") {
      if (uncertain) this.servers.bindTo(this.attemptCluster);
      this.leaveStalledServer();
      throw new KvCancelledError("ABORTED", uncertain, error.cause);
    }
    if (this.servers.isClosed) throw new KvCancelledError("CLOSED", uncertain);
  }
}
