import { residentBytes } from "../../base/resident-memory.ts";
import { SOFTWARE } from "../../base/version.ts";
import type { OnEvent } from "../events/events.ts";
import { KV_MEMBERS_MAX, KvConsistency, KvRole, type KvServerStatus } from "../gen/kv.ts";
import { KvServerError } from "../platform/server-error.ts";
import type { ClusterParts } from "./cluster-answers.ts";
import { EtcdError, Refused, strayText } from "./errors.ts";
import { NO_KEY } from "./keys.ts";
import { type BarrierParts, shortenVoidEntries } from "./lock-barriers.ts";
import { completeIndex } from "./lock-index.ts";
import { alarmsOf } from "./members.ts";
import { INDEX_CHECK_MS } from "./policy.ts";
import { EtcdReader } from "./reader.ts";
import { type MemberVersion, unsafeVersionText } from "./version-check.ts";
import { safeVersionFor, TESTED_VERSIONS, traitsOf } from "./versions.ts";

const PROXY_WITH_PASSWORD =
  "with password authentication, etcd grpc-proxy can stall watches, and cannot renew leases on recent versions of etcd; locks and renewals are then refused unless --etcd also lists a member; list etcd's members instead of the proxy";

const HIDDEN_VERSION =
  "etcd denies the gateway its version, so the gateway cannot reject a release with known bugs; check that etcd is at least 3.4.42, 3.5.28 or 3.6.9";

const LOOK_MS = 1_000;
/** The maximum share of the time spent on counting keys, for which etcd has to visit every key. */
const COUNTING_SHARE = 0.01;

/** Checks etcd every second. It reports changes in health, refreshes the permissions and restarts stalled watches. */
export class EtcdHealth {
  private readonly parts: ClusterParts & BarrierParts;
  private readonly onEvent: OnEvent;
  private readonly onReachable: () => Promise<unknown>;
  private reportedState: string | undefined;
  private readonly warnings = new Set<string>();
  private counted = { keys: 0, againMs: 0 };
  private cancel: () => void = () => {};
  /** The revision of the latest grace period for which `shortenVoidEntries` has run. */
  private sweptGrace = 0;
  private nextIndexCheckMs = 0;
  private isStopped = false;

  /** @param onReachable  runs in each check that has reached etcd. Its error stops the gateway. */
  constructor(parts: ClusterParts & BarrierParts, onEvent: OnEvent, onReachable: () => Promise<unknown>) {
    this.onReachable = onReachable;
    this.parts = parts;
    this.onEvent = onEvent;
    parts.etcd.pin.timeline.onRestored = (lostRevision, evidence) => this.restored(lostRevision, evidence);
    parts.restores.onNotice = (message, isLasting) =>
      isLasting ? this.warnOnce(message) : onEvent({ kind: "etcdProblem", message });
  }

  /**
   * Starts the periodic checks, even if etcd is down. Rejects with `KvServerError` (`USAGE`) if etcd denies the gateway
   * access, or has an unsafe version. If etcd is down, a later check reports an unsafe version as the event `failed`.
   */
  async start(): Promise<void> {
    const failure = await this.read();
    if (failure !== undefined && ["NOT_AUTHENTICATED", "DENIED", "TOKEN_OLD"].includes(failure.code))
      throw new KvServerError("USAGE", failure.message);
    await this.report(failure);
  }

  stop(): void {
    this.isStopped = true;
    this.cancel();
  }

  /** Tests etcd with a linearizable read. Resolves with the error, or with undefined on success. */
  async read(): Promise<EtcdError | undefined> {
    const { etcd, watchers, lockWaiters } = this.parts;
    const reader = new EtcdReader(this.parts, etcd.newCall());
    try {
      await reader.read();
    } catch (error) {
      if (error instanceof EtcdError) return error;
      throw error;
    }
    watchers.check(reader.revision);
    lockWaiters.sweep();
    return undefined;
  }

  /** Builds the response to KV_STATUS. */
  async status(): Promise<KvServerStatus> {
    const cluster = await this.parts.members.look();
    const { members, leader, latest, versions, strays } = cluster;
    if (latest !== undefined) await this.countKeys();
    const index = Number(latest?.raftIndex ?? 0);
    const straySeats = strays.map((address, at) => ({
      server: KV_MEMBERS_MAX + 1 + at,
      address,
      reachable: false,
      matchIndex: 0,
    }));
    const isAccepted = this.parts.etcd.versionCheck === undefined;
    const shownVersions = versions.map((version) => shownVersion(version, isAccepted));
    return {
      software: `${SOFTWARE} on etcd ${shownVersions.join(" and ")}`.trim(),
      role: KvRole.KV_FOLLOWER,
      leader,
      lastIndex: index,
      commitIndex: index,
      appliedIndex: Number(latest?.raftAppliedIndex ?? 0),
      keys: this.counted.keys,
      storeHash: 0,
      sessions: 0,
      memoryBytes: residentBytes(),
      alarms: alarmsOf(cluster).reduce((all, { alarm }) => all | alarm, 0),
      members: [...members.map(({ seat }) => seat), ...straySeats].slice(0, KV_MEMBERS_MAX),
    };
  }

  private restored(lostRevision: number, evidence: string): void {
    const { rights, watchers, lockWaiters } = this.parts;
    watchers.restored(lostRevision);
    lockWaiters.clear();
    rights.restored();
    this.sweptGrace = 0;
    this.onEvent({ kind: "etcdProblem", message: `etcd was restored or replaced: ${evidence}` });
  }

  /** Lets a grace period start as soon as etcd is back, and not with the first request for a lock. */
  private async checkForRestore(): Promise<void> {
    const { restores, etcd } = this.parts;
    try {
      const grace = await restores.grace(etcd.newCall());
      if (grace === undefined || grace.keepsHolders || grace.revision === this.sweptGrace) return;
      await shortenVoidEntries(this.parts, grace);
      this.sweptGrace = grace.revision;
    } catch (error) {
      // The next check or request for a lock tries again.
      if (!(error instanceof Refused)) throw error;
    }
  }

  private async checkLockIndex(): Promise<void> {
    const nowMs = this.parts.etcd.clock.nowMs();
    if (nowMs < this.nextIndexCheckMs) return;
    this.nextIndexCheckMs = nowMs + INDEX_CHECK_MS;
    try {
      await completeIndex(this.parts);
    } catch (error) {
      // The next check tries again. Until then, counts and listings read the keys themselves.
      if (!(error instanceof Refused)) throw error;
    }
  }

  private async refreshValidity(): Promise<void> {
    try {
      await this.parts.validity.refresh(this.parts.etcd.newCall());
    } catch (error) {
      // The next check tries again. Until then, the gateway promises only what the known records cover.
      if (!(error instanceof Refused)) throw error;
    }
  }

  private warnIfUntested(version: string): void {
    if (traitsOf(version).isTested) return;
    this.warnOnce(
      `etcd ${version} has not been tested with this gateway, which supports etcd ${TESTED_VERSIONS}`,
    );
  }

  /** Warns about the versions that the check at the start could not see. */
  private warnIfUnsafe(members: readonly MemberVersion[]): void {
    if (this.parts.etcd.versionCheck?.hasPassed !== true) return;
    const problem = unsafeVersionText(members);
    if (problem !== undefined)
      this.warnOnce(`${problem}; this gateway keeps serving, but would not start again`);
    if (members.some(({ version }) => version === "")) this.warnOnce(HIDDEN_VERSION);
  }

  private warnOnce(message: string): void {
    if (this.warnings.has(message)) return;
    this.warnings.add(message);
    this.onEvent({ kind: "etcdProblem", message });
  }

  private async countKeys(): Promise<void> {
    const { etcd } = this.parts;
    const beganMs = etcd.clock.nowMs();
    if (beganMs < this.counted.againMs) return;
    this.counted.againMs = Number.POSITIVE_INFINITY;
    const reader = new EtcdReader(
      this.parts,
      etcd.newCall(LOOK_MS + 4 * etcd.roundTripMs),
      0,
      KvConsistency.KV_SERIALIZABLE,
    );
    // Keep the previous count if counting fails, for example because the gateway's etcd user may not read all keys.
    const keys = await reader.count({ start: NO_KEY, end: NO_KEY }).catch(() => this.counted.keys);
    this.counted = { keys, againMs: beganMs + (etcd.clock.nowMs() - beganMs) / COUNTING_SHARE };
  }

  private async report(failure: EtcdError | undefined): Promise<void> {
    if (failure?.code === "UNSAFE_VERSION") throw new KvServerError("USAGE", failure.message);
    const cluster = await this.parts.members.look();
    if (failure === undefined) {
      await this.onReachable();
      await this.checkForRestore();
      await this.refreshValidity();
      await this.checkLockIndex();
    }
    if (this.isStopped) return;
    for (const version of cluster.versions) this.warnIfUntested(version);
    this.warnIfUnsafe(cluster.memberVersions);
    if (this.parts.etcd.endpoints.some(({ isProxyWithPassword }) => isProxyWithPassword))
      this.warnOnce(PROXY_WITH_PASSWORD);
    const version = cluster.versions.join(" and ");
    const strays = this.parts.etcd.pin.id === undefined ? [] : cluster.strays;
    const away = cluster.members
      .filter(({ seat }) => !seat.reachable && !strays.includes(seat.address))
      .map(({ seat }) => seat.address);
    const troubles = alarmsOf(cluster).map(({ message }) => message);
    if (away.length > 0) troubles.push(`etcd does not answer at ${away.join(" and ")}`);
    const problems = new Set([
      ...(failure === undefined ? troubles : [failure.message]),
      ...strays.map(strayText),
    ]);
    const problem = [...problems].join("; and ") || undefined;
    // Compare error codes instead of messages, which name whichever member happened to fail first.
    const state = failure === undefined ? (problem ?? version) : `${failure.code} ${cluster.strays}`;
    if (state !== this.reportedState)
      this.onEvent(
        problem === undefined
          ? { kind: "etcdServes", version, members: cluster.members.length }
          : { kind: "etcdProblem", message: problem },
      );
    this.reportedState = state;
    this.cancel = this.parts.etcd.clock.after(LOOK_MS, () => {
      this.read()
        .then((next) => this.report(next))
        .catch((error: unknown) => this.onEvent({ kind: "failed", error }));
    });
  }
}

function shownVersion(version: string, isAccepted: boolean): string {
  if (safeVersionFor(version) !== undefined)
    return `${version} (${isAccepted ? "unsafe, accepted" : "unsafe"})`;
  return traitsOf(version).isTested ? version : `${version} (untested)`;
}
