import { encodeXdr } from "../../xdr/index.ts";
import { gatewayGraceCodec } from "../gen/gateway.ts";
import { KvStatus } from "../gen/kv.ts";
import { sleep } from "../platform/sleep.ts";
import { clusterOf } from "./answer.ts";
import { isAt } from "./compares.ts";
import { type EtcdPosition, epochRecordAt, evidenceOfRestore } from "./epoch-record.ts";
import { Refused, unless } from "./errors.ts";
import type { EtcdCall } from "./etcd-call.ts";
import { EPOCH_KEY, GRACE_KEY } from "./keys.ts";
import { stateOf } from "./leases.ts";
import type { LockValidity } from "./lock-validity.ts";
import { type OwnLeases, ttlSeconds } from "./own-leases.ts";
import { type EtcdPair, pairsIn } from "./pair.ts";
import { LAG_PAUSE_MS, LEASE_ROUNDING_MS } from "./policy.ts";
import { MEMBER_STATUS, TXN } from "./protocol.ts";
import { type EtcdParts, EtcdReader } from "./reader.ts";

const WITHOUT_HOLDERS = encodeXdr(gatewayGraceCodec, { keepsHolders: false });
const WITH_HOLDERS = encodeXdr(gatewayGraceCodec, { keepsHolders: true });

/** The time after a restore in which no lock is granted, because a holder that etcd has forgotten may still be working. */
export interface GracePeriod {
  /** The revision at which the period began. */
  readonly revision: number;
  readonly lengthMs: number;
  readonly endsMs: number;
  /** True if the restore may have been long ago. Existing holders then keep their locks. */
  readonly keepsHolders: boolean;
}

interface Finding {
  readonly hasRecord: boolean;
  readonly grace: GracePeriod | undefined;
}

interface Check {
  readonly period: number;
  readonly running: Promise<Finding>;
  finding?: Finding;
}

/** The epoch record and the marker of the grace period, and etcd's position at or after the record. */
interface Inspection {
  readonly record: EtcdPair | undefined;
  readonly marker: EtcdPair | undefined;
  readonly position: EtcdPosition;
}

/** Starts the grace period after a restore of etcd, and knows whether one is running (ADR 46). */
export class RestoreGuard {
  /** Called with a line for the log. A lasting condition is reported by every check. */
  onNotice: (message: string, isLasting: boolean) => void = () => {};
  private readonly parts: EtcdParts;
  private readonly leases: OwnLeases;
  private readonly validity: LockValidity;
  /** The latest check that has started. It is valid until `EtcdClient.period` changes. */
  private latest: Check | undefined;
  /** The result of the latest check that has ended, unless it failed. */
  private lastFinding: Finding | undefined;
  /** The check that starts when `latest` has ended. One runs at a time, so that a restore gets one grace period. */
  private next: Promise<Finding> | undefined;
  private nextCreatesRecord = false;
  /** The latest epoch of the timeline whose restore has been given a grace period. */
  private guardedEpoch = 0;
  /** The value of the epoch record at the previous check. Only a restore replaces it. */
  private knownRecord: Buffer | undefined;

  constructor(parts: EtcdParts, leases: OwnLeases, validity: LockValidity) {
    this.parts = parts;
    this.leases = leases;
    this.validity = validity;
  }

  /**
   * Returns the running grace period, if any. The result accounts for every restore before this call, and usually needs
   * no request. Rejects with `Refused`.
   */
  async grace(call: EtcdCall): Promise<GracePeriod | undefined> {
    return (await this.finding(call)).grace;
  }

  /** Like `grace`, but it can miss a very recent restore. It serves to plan a lock, and never to promise one. */
  async knownGrace(call: EtcdCall): Promise<GracePeriod | undefined> {
    return (await this.recentFinding(call)).grace;
  }

  /** The rest of the grace period according to the last check: 0 if there is none, or undefined if the check failed. */
  get graceLeftMs(): number | undefined {
    if (this.lastFinding === undefined) return undefined;
    const { grace } = this.lastFinding;
    return grace === undefined ? 0 : Math.max(0, grace.endsMs - this.parts.etcd.clock.nowMs());
  }

  /** Creates the epoch record unless it exists. Only locks need it, so a gateway does not write it at startup. */
  async requireRecord(call: EtcdCall): Promise<void> {
    if ((await this.recentFinding(call)).hasRecord) return;
    this.nextCreatesRecord = true;
    await this.within(call, this.nextCheck());
  }

  /** Whether a finding still applies. Only a new check can end a grace period, which another gateway may have extended. */
  private isCurrent({ grace }: Finding): boolean {
    const { clock, pin } = this.parts.etcd;
    // A response can reveal a restore within a period, if it comes through a proxy.
    if (this.guardedEpoch !== pin.timeline.progress.epoch) return false;
    return grace === undefined || clock.nowMs() < grace.endsMs;
  }

  /** Behind a distant proxy, a check is outdated before it ends, so a call must not wait for several of them. */
  private async recentFinding(call: EtcdCall): Promise<Finding> {
    const { lastFinding } = this;
    const mayReuse = this.parts.etcd.hasProxy && lastFinding !== undefined && this.isCurrent(lastFinding);
    return mayReuse ? lastFinding : this.finding(call);
  }

  private async finding(call: EtcdCall): Promise<Finding> {
    const { latest } = this;
    if (latest?.period === this.parts.etcd.period) {
      const finding = latest.finding ?? (await this.within(call, latest.running));
      if (this.isCurrent(finding)) return finding;
    }
    return this.within(call, this.nextCheck());
  }

  private async within(call: EtcdCall, check: Promise<Finding>): Promise<Finding> {
    const finding = await call.race(check);
    if (finding === undefined) throw new Refused(KvStatus.KV_UNAVAILABLE, TIMED_OUT);
    return finding;
  }

  private nextCheck(): Promise<Finding> {
    const { etcd } = this.parts;
    this.next ??= Promise.allSettled([this.latest?.running]).then(async () => {
      const check: Check = {
        period: etcd.period,
        running: this.check(etcd.newCall(), this.nextCreatesRecord),
      };
      this.latest = check;
      this.next = undefined;
      this.nextCreatesRecord = false;
      try {
        check.finding = await check.running;
        return check.finding;
      } catch (error) {
        if (this.latest === check) this.latest = undefined;
        throw error;
      } finally {
        this.lastFinding = check.finding;
      }
    });
    return this.next;
  }

  private async check(call: EtcdCall, createsRecord: boolean): Promise<Finding> {
    const { etcd } = this.parts;
    const { timeline } = etcd.pin;
    let expiredMarker: number | undefined;
    for (;;) {
      const inspection = await this.inspect(call);
      const { record, marker, position } = inspection;
      const evidence = evidenceOfRestore(record, position);
      const isReplaced = record !== undefined && this.knownRecord?.equals(record.value) === false;
      this.knownRecord = record && Buffer.from(record.value);
      // End the watches and the other state of this gateway, unless it has noticed the restore in another way.
      if (record !== undefined && timeline.progress.epoch === this.guardedEpoch) {
        if (evidence !== undefined) timeline.restart(evidence);
        else if (isReplaced) timeline.restart("another gateway has replaced its epoch record");
      }
      const { epoch } = timeline.progress;
      // The gateway that replaced the record started the grace period in the same transaction.
      if (isReplaced && evidence === undefined) this.guardedEpoch = epoch;
      if (evidence !== undefined || epoch !== this.guardedEpoch) {
        // Without a record, the data cannot show whether the restore was a moment or a year ago.
        await this.beginGrace(call, inspection, evidence !== undefined, epoch === this.guardedEpoch);
        this.guardedEpoch = epoch;
      } else if (record === undefined && createsRecord) {
        const success = [{ put: { key: EPOCH_KEY, value: epochRecordAt(position) } }];
        await etcd.ask(call, "repeatable", TXN, { compare: [isAt(EPOCH_KEY, 0)], success });
      } else if (marker === undefined || marker.modRevision === expiredMarker) {
        return { hasRecord: record !== undefined, grace: undefined };
      } else {
        const grace = await this.periodOf(call, marker);
        // Inspect again if the marker's lease has expired, because the marker may have been replaced just before.
        if (grace === undefined) expiredMarker = marker.modRevision;
        else if (grace.lengthMs < (await this.validity.graceMs(call)))
          await this.extendGrace(call, inspection);
        else return { hasRecord: record !== undefined, grace };
      }
    }
  }

  private async inspect(call: EtcdCall): Promise<Inspection> {
    const { etcd } = this.parts;
    while (call.leftMs > 0) {
      const reader = new EtcdReader(this.parts, call);
      const [responses, status] = await Promise.all([
        reader.read([{ key: EPOCH_KEY }, { key: GRACE_KEY }]),
        etcd.ask(call, "renewal", MEMBER_STATUS, {}).catch(unless("DENIED")),
      ]);
      const [record, marker] = responses.map((response) => pairsIn(response)[0]);
      if (status === undefined) this.onNotice(STATUS_DENIED, true);
      const position = {
        cluster: clusterOf(status?.header ?? etcd.header),
        revision: status === undefined ? reader.revision : Number(status.header!.revision),
        raftIndex: status && Number(status.raftIndex),
      };
      // The status can be older than the read, because a member returns it without catching up.
      if (position.revision >= (record?.modRevision ?? 0) && position.raftIndex !== 0)
        return { record, marker, position };
      await sleep(etcd.clock, LAG_PAUSE_MS);
    }
    throw new Refused(KvStatus.KV_UNAVAILABLE, TIMED_OUT);
  }

  /** Writes the marker of a grace period, unless another gateway has done so since the inspection. */
  private async beginGrace(
    call: EtcdCall,
    { record, marker, position }: Inspection,
    replacesRecord: boolean,
    keepsHolders: boolean,
  ): Promise<void> {
    // The marker that is replaced may be from a gateway that knows of longer promises.
    const running = marker && (await this.periodOf(call, marker));
    const lengthMs = Math.max(await this.validity.graceMs(call), running?.lengthMs ?? 0);
    const lease = await this.leases.grant(call, "sessions", lengthMs);
    const value = epochRecordAt(position);
    const success = [
      { put: { key: GRACE_KEY, value: keepsHolders ? WITH_HOLDERS : WITHOUT_HOLDERS, lease } },
      ...(replacesRecord ? [{ put: { key: EPOCH_KEY, value } }] : []),
    ];
    const compare = [
      ...(replacesRecord ? [isAt(EPOCH_KEY, record?.modRevision ?? 0)] : []),
      // An earlier marker may expire in the meantime, which must not count as a new grace period.
      { key: GRACE_KEY, target: "MOD", result: "LESS", modRevision: (marker?.modRevision ?? 0) + 1 } as const,
    ];
    const { succeeded } = await this.parts.etcd.ask(call, "repeatable", TXN, { compare, success });
    if (replacesRecord) this.knownRecord = undefined;
    if (succeeded) this.onNotice(pausedText(lengthMs, keepsHolders), false);
  }

  /** Starts a grace period anew because it is too short. It keeps no entries, because their barriers expire too early. */
  private async extendGrace(call: EtcdCall, inspection: Inspection): Promise<void> {
    await this.beginGrace(call, inspection, false, false);
    this.onNotice(EXTENDED, false);
  }

  private async periodOf(call: EtcdCall, marker: EtcdPair): Promise<GracePeriod | undefined> {
    const { etcd } = this.parts;
    const { ttlMs, leftMs } = await stateOf(etcd, call, marker.lease, false);
    if (ttlMs === 0) return undefined;
    return {
      revision: marker.modRevision,
      lengthMs: ttlMs,
      endsMs: etcd.clock.nowMs() + leftMs + LEASE_ROUNDING_MS,
      keepsHolders: Buffer.compare(marker.value, WITH_HOLDERS) === 0,
    };
  }
}

function pausedText(lengthMs: number, keepsHolders: boolean): string {
  const seconds = ttlSeconds(lengthMs);
  return keepsHolders
    ? `etcd was restored from a backup at an unknown time, so no new lock is granted for ${seconds} seconds`
    : `no lock is granted for ${seconds} seconds, until the holders from before the restore must have stopped`;
}

const TIMED_OUT = "timed out checking whether etcd was restored; try again";
const EXTENDED = "another gateway had paused the locks for too short a time, so the pause was extended";
const STATUS_DENIED =
  "etcd denies its status to the gateway's user, so a restore can go unnoticed and a lock can get two holders; upgrade etcd, or give the user the root role";
