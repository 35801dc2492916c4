/**
 * The etcd engine: a gateway that serves Sundial's protocol from an etcd cluster (docs/operations/etcd.md).
 *
 * Start reading at `EtcdEngine` below, which assembles the handlers. Reads go through `reader.ts`, writes through
 * `writer.ts` and watches through `watchers.ts`. `client.ts` sends the gRPC requests and fails over between members.
 * `call-memory.ts` and `change-memory.ts` keep all of this within the server's memory.
 */

import { KeyedMutex } from "../../base/task-chain.ts";
import type { OnEvent } from "../events/events.ts";
import type { FirstAdmins } from "../front/client-port.ts";
import { gauge, type MetricFamily } from "../front/monitor/metric-family.ts";
import type { Reports } from "../front/reports.ts";
import type { KnownRights } from "../front/rights-guard.ts";
import type { WatcherSlots } from "../front/watcher-slots.ts";
import { type KvHeader, KvStatus } from "../gen/kv.ts";
import type { MemoryAccount } from "../platform/memory-account.ts";
import type { Clock, Random } from "../platform/ports.ts";
import type { KvLimits } from "../protocol/arguments.ts";
import { handlersFrom, type KvContext, type KvHandlers } from "../protocol/handlers.ts";
import type { Access } from "../protocol/model/access.ts";
import { UNKNOWN_ACCESS } from "../protocol/model/first-rules.ts";
import { type ArgsOf, PROCEDURES } from "../protocol/procedures.ts";
import { refusal } from "../protocol/refusal.ts";
import type { Gauges } from "../protocol/resources.ts";
import { refuseSeries } from "../protocol/series-refusal.ts";
import { etcdAccessAnswers } from "./access.ts";
import { type EtcdAnswers, gatewayHeader, type RefusableName } from "./answer.ts";
import { CallMemory } from "./call-memory.ts";
import { EtcdClient, type EtcdOptions } from "./client.ts";
import { type ClusterParts, clusterAnswers, LEFT_TO_ETCD } from "./cluster-answers.ts";
import { Refused } from "./errors.ts";
import type { EtcdCall } from "./etcd-call.ts";
import { GatewayFirstRules } from "./first-rules.ts";
import { GatheredReads } from "./gathered-reads.ts";
import { EtcdHealth } from "./health.ts";
import { KeptListings } from "./kept-listings.ts";
import { KeyLeases } from "./key-leases.ts";
import { leaseKeyAnswers } from "./lease-keys.ts";
import { etcdLeaseAnswers } from "./leases.ts";
import { lockHolderAnswers } from "./lock-limits.ts";
import { LockValidity } from "./lock-validity.ts";
import { LockWaiters } from "./lock-waiters.ts";
import { lockAnswers, lockWaitAnswers } from "./locks.ts";
import { EtcdMembers } from "./members.ts";
import { OwnLeases } from "./own-leases.ts";
import { pairWriteAnswers } from "./pair-writes.ts";
import { partsFor } from "./reader.ts";
import { readAnswers } from "./reads.ts";
import { gatewayReports } from "./reports.ts";
import { RestoreGuard } from "./restore-guard.ts";
import { logAnswers } from "./revision-log.ts";
import { GatewaySecrets } from "./secrets.ts";
import { transactionAnswers } from "./transactions.ts";
import { VersionCheck } from "./version-check.ts";
import { STOPPING, Waits } from "./waits.ts";
import { EtcdWatchers } from "./watchers.ts";
import type { WriterParts } from "./writer.ts";

export interface EtcdEngineOptions {
  readonly etcd: EtcdOptions;
  readonly lockValidityMs?: number | undefined;
  /** Whether to serve from a version of etcd that is known to break the guarantees. See `VersionCheck`. */
  readonly acceptsUnsafeVersion?: boolean | undefined;
  readonly admins?: FirstAdmins | undefined;
  readonly requestTimeoutMs: number;
  readonly limits: KvLimits;
  readonly watcherSlots: WatcherSlots;
  /** The account for the server's memory. Without it, only the fixed limits apply. */
  readonly memory?: MemoryAccount;
  readonly clock: Clock;
  readonly random: Random;
  readonly reports: Reports;
  readonly portAlarms: () => number;
  readonly onEvent: OnEvent;
}

/** The KV program, served from an etcd cluster. It keeps nothing that another gateway would need. */
export class EtcdEngine implements KnownRights {
  readonly kv: KvHandlers;
  readonly health: EtcdHealth;
  readonly secrets: GatewaySecrets;
  private readonly parts: ClusterParts & WriterParts;
  private readonly firstRules: GatewayFirstRules;
  private readonly limits: KvLimits;
  private readonly memory: CallMemory;
  private readonly leaseIds: KeptListings<BigInt64Array>;
  private readonly leaseKeys: KeptListings<readonly Uint8Array[]>;

  constructor(options: EtcdEngineOptions) {
    const { clock, random, limits } = options;
    const etcd = new EtcdClient(options.etcd, clock, options.requestTimeoutMs);
    const basics = partsFor(etcd);
    const forRenewals = { ...basics, reads: new GatheredReads(etcd, basics.rights, "renewal") };
    const waits = new Waits(options.watcherSlots);
    const watchers = new EtcdWatchers({ ...basics, random }, waits, limits.rangeBytes, options.memory);
    const leases = new OwnLeases(etcd, random);
    const validity = new LockValidity(forRenewals, leases, options.lockValidityMs);
    const restores = new RestoreGuard(forRenewals, leases, validity);
    const parts = {
      ...basics,
      waits,
      watchers,
      lockWaiters: new LockWaiters(forRenewals),
      members: new EtcdMembers(etcd),
      random,
      leases,
      restores,
      validity,
      keyLeases: new KeyLeases(basics),
      mutex: new KeyedMutex(),
    };
    if (!options.acceptsUnsafeVersion)
      etcd.versionCheck = new VersionCheck(async () => (await parts.members.look()).memberVersions);
    this.parts = parts;
    this.limits = limits;
    this.leaseIds = new KeptListings(clock);
    this.leaseKeys = new KeptListings(clock);
    this.memory = new CallMemory(etcd, options.memory);
    this.firstRules = new GatewayFirstRules(parts, options.admins, options.onEvent);
    this.health = new EtcdHealth(parts, options.onEvent, () => this.firstRules.ensure());
    this.secrets = new GatewaySecrets(parts);
    const answers: EtcdAnswers<RefusableName> = {
      ...readAnswers(parts, limits),
      ...pairWriteAnswers(parts),
      ...transactionAnswers(parts),
      ...etcdLeaseAnswers(forRenewals, this.leaseIds),
      ...leaseKeyAnswers(parts, limits, this.leaseKeys),
      ...lockAnswers(parts, parts.lockWaiters),
      ...lockWaitAnswers({ ...forRenewals, leases, restores, validity }, parts.lockWaiters, waits),
      ...lockHolderAnswers(parts),
      ...etcdAccessAnswers(parts),
      ...clusterAnswers(parts),
      ...logAnswers(parts, limits),
      ...LEFT_TO_ETCD,
      // One etcd transaction can change a key only once.
      putSeries: refuseSeries,
      createSecret: async () => refusal(KvStatus.KV_INVALID, "a gateway creates its secret itself"),
      watch: (args, call, context) => watchers.watch(args, call, context),
    };
    this.kv = {
      ...handlersFrom((name) => this.handlerOf(name as RefusableName, answers)),
      ...gatewayReports(() => this.header, options.reports, parts.rights),
      null: () => {},
      status: async () => {
        const status = await this.health.status();
        const alarms = status.alarms | options.portAlarms();
        return { header: this.header, status: { ...status, alarms } };
      },
    };
  }

  get access(): Access {
    return this.firstRules.areDue ? UNKNOWN_ACCESS : this.parts.rights.access;
  }

  get header(): KvHeader {
    return gatewayHeader(this.parts.etcd);
  }

  get gauges(): Gauges {
    return { ...this.memory.gauges, ...this.parts.watchers.gauges };
  }

  /** The metrics that only a gateway has. */
  get families(): MetricFamily[] {
    const { etcd, restores } = this.parts;
    const leftMs = restores.graceLeftMs;
    const pause = gauge(
      "lock_pause_seconds",
      "Time for which locks are still paused after a restore of etcd.",
      leftMs === undefined ? [] : Math.ceil(leftMs / 1_000),
    );
    return [...etcd.meter.families, pause];
  }

  async catchUp(): Promise<boolean> {
    if ((await this.health.read()) !== undefined) return false;
    // The next health check meets the same error, and stops the gateway.
    return this.firstRules.ensure().catch(() => false);
  }

  /** Begins the shutdown: stops the health checks, and ends the waiting calls so that they get a response. */
  leave(): void {
    this.health.stop();
    this.parts.waits.stop();
    this.memory.results.refuseAll(new Refused(KvStatus.KV_UNAVAILABLE, STOPPING));
  }

  stop(): void {
    this.parts.watchers.end(new Refused(KvStatus.KV_UNAVAILABLE));
    this.parts.lockWaiters.clear();
    this.parts.keyLeases.stop();
    this.leaseIds.clear();
    this.leaseKeys.clear();
    this.parts.members.close();
    this.parts.etcd.close();
  }

  private handlerOf<N extends RefusableName>(
    name: N,
    answers: EtcdAnswers<RefusableName>,
  ): (args: ArgsOf<N>, context: KvContext) => Promise<unknown> {
    const { problem, waitMs } = PROCEDURES[name];
    const {
      parts: { etcd },
      memory,
    } = this;
    const isCounted = waitMs === undefined;
    return async (args, context) => {
      const argumentBytes = isCounted ? context.argBytes.length : 0;
      const invalid = problem?.(args, this.limits);
      if (invalid !== undefined) return { header: this.header, result: invalid };
      if (isCounted && !memory.tryToEnter(argumentBytes))
        return { header: this.header, result: refusal(KvStatus.KV_BUSY) };
      const call = etcd.newCall();
      if (PROCEDURES[name].readsData?.(args as never)) call.claim = memory.results.claimFor(call, context);
      let result: unknown;
      try {
        result = await answers[name](args, call, context);
      } catch (error) {
        if (call.claim !== undefined) memory.results.end(call.claim);
        if (!(error instanceof Refused)) throw error;
        return { header: gatewayHeader(etcd, call.revision), result: refusalFor(error, call) };
      } finally {
        if (isCounted) memory.leave(argumentBytes);
      }
      const response = { header: gatewayHeader(etcd, call.revision), result };
      if (call.claim !== undefined || name === "watch") memory.unread.add(response, call, context);
      return response;
    };
  }
}

/**
 * Converts an error to a result. A write that may have been applied gets KV_UNCERTAIN, because every other error status
 * promises that nothing was changed.
 */
function refusalFor({ status, message }: Refused, { mayBeApplied }: EtcdCall): unknown {
  const text = mayBeApplied ? `the write may or may not have been applied: ${message}` : message;
  return refusal(mayBeApplied ? KvStatus.KV_UNCERTAIN : status, text);
}
