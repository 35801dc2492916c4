/**
 * The metrics that a server exports, with their names, help texts and values.
 *
 * Tested in `test/kv/front/monitor/metrics.test.ts`.
 */

import {
  KV_ALARM_AT_LIMIT,
  KV_ALARM_AUTHORITY,
  KV_ALARM_BACKLOG,
  KV_ALARM_BEHIND,
  KV_ALARM_BLOCKED,
  KV_ALARM_CERTIFICATE,
  KV_ALARM_CERTIFICATE_FILES,
  KV_ALARM_DIFFERS,
  KV_ALARM_DISK_FULL,
  KV_ALARM_DISK_HUNG,
  KV_ALARM_DISK_LOW,
  KV_ALARM_DISK_RESERVE,
  KV_ALARM_DISK_SLOW,
  KV_ALARM_FAULT,
  KV_ALARM_HISTORY_KEPT,
  KV_ALARM_HISTORY_SHORT,
  KV_ALARM_MEMORY_FULL,
  KV_ALARM_OLDER_MEMBER,
  KV_ALARM_OUT_OF_FILES,
  KV_ALARM_QUOTA_FULL,
  KV_ALARM_SESSIONS_FULL,
  KV_ALARM_SNAPSHOT,
  KV_ALARM_STALLED,
  KV_ALARM_TLS_OFF,
  KV_ALARM_UNREACHABLE,
  KV_ALARM_VOTER_LAGS,
  KV_HISTORY_BYTES,
  KV_HISTORY_MS,
  KV_HISTORY_REACH,
  KV_QUOTA_BYTES,
  KvRole,
  type KvSettingInUse,
  KvStatus,
  type KvStatusRes,
} from "../../gen/kv.ts";
import { healthOf } from "../../protocol/health.ts";
import { isWrite } from "../../protocol/procedures.ts";
import type { Compatibility } from "../../protocol/releases.ts";
import { RECENT_WAITS_METRIC, WAIT_CAUSES } from "../../protocol/write-waits.ts";
import type { Outcome } from "./call-counter.ts";
import type { Meters } from "./meters.ts";
import { counter, gauge, histogram, type Labels, type MetricFamily } from "./metric-family.ts";

/** A user whose certificate expires soon. */
export interface ExpiringClient {
  readonly user: string;
  /** When the certificate or a CA above it expires, in ms since 1970. */
  readonly endMs: number;
}

/** The resource usage of the server process. */
export interface ProcessHoldings {
  readonly connections: number;
  /** The CPU time used since the process started. */
  readonly processorMs: number;
  /** The total time for which the event loop was busy. */
  readonly busyMs: number;
  /** When the server's certificate expires, in ms since 1970, or undefined without a certificate. */
  readonly certificateEndMs: number | undefined;
  readonly expiringClients: readonly ExpiringClient[];
}

/** The memory and disk usage of a server that stores its own data. */
export interface DataHoldings {
  /** The progress of an incoming snapshot, or undefined if no snapshot is being received. */
  readonly snapshotPercent?: number | undefined;
  readonly keyMemoryBytes: number;
  readonly keyMemoryLimitBytes: number;
  /** The disk space used by the store's files. */
  readonly storeFileBytes: number;
  readonly logFileBytes: number;
  readonly diskFreeBytes: number;
  /** The age of the oldest unfinished write or sync; 0 if there is none. */
  readonly diskPendingMs: number;
  readonly compatibility?: Compatibility;
}

/** The inputs from which a server's metrics are built. */
export interface Findings {
  readonly meters: Meters;
  readonly status: KvStatusRes;
  /** The number of voting members. A gateway does not know it. */
  readonly voters?: number | undefined;
  /** The cluster's settings. The list is empty until the server has joined a cluster. */
  readonly settings: readonly KvSettingInUse[];
  readonly holdings: ProcessHoldings & (DataHoldings | object);
}

const ALARMS: readonly (readonly [alarm: number, name: string])[] = [
  [KV_ALARM_DISK_FULL, "disk_full"],
  [KV_ALARM_SNAPSHOT, "far_behind"],
  [KV_ALARM_OLDER_MEMBER, "older_member"],
  [KV_ALARM_SESSIONS_FULL, "sessions_full"],
  [KV_ALARM_MEMORY_FULL, "memory_full"],
  [KV_ALARM_QUOTA_FULL, "quota_full"],
  [KV_ALARM_HISTORY_KEPT, "history_kept"],
  [KV_ALARM_HISTORY_SHORT, "history_short"],
  [KV_ALARM_CERTIFICATE, "certificate_ends"],
  [KV_ALARM_AUTHORITY, "authority_ends"],
  [KV_ALARM_CERTIFICATE_FILES, "certificate_files"],
  [KV_ALARM_STALLED, "stalled"],
  [KV_ALARM_DIFFERS, "store_differs"],
  [KV_ALARM_FAULT, "fault"],
  [KV_ALARM_DISK_HUNG, "disk_hung"],
  [KV_ALARM_VOTER_LAGS, "voter_lags"],
  [KV_ALARM_TLS_OFF, "tls_off"],
  [KV_ALARM_DISK_LOW, "disk_low"],
  [KV_ALARM_DISK_RESERVE, "disk_reserve"],
  [KV_ALARM_DISK_SLOW, "disk_slow"],
  [KV_ALARM_BACKLOG, "backlog"],
  [KV_ALARM_BEHIND, "behind"],
  [KV_ALARM_OUT_OF_FILES, "out_of_files"],
  [KV_ALARM_UNREACHABLE, "unreachable"],
  [KV_ALARM_BLOCKED, "blocked"],
  [KV_ALARM_AT_LIMIT, "at_limit"],
];

/** The outcomes that count as failed proposals: the write was valid, but the cluster could not complete it. */
const FAILURES: ReadonlySet<Outcome> = new Set<Outcome>([
  ...[KvStatus.KV_NO_SPACE, KvStatus.KV_BUSY, KvStatus.KV_UNAVAILABLE, KvStatus.KV_UNCERTAIN],
  "failed",
]);

/** Builds all of a server's metrics. `docs/reference/metrics.md` lists them for operators. */
export function familiesOf(findings: Findings): readonly MetricFamily[] {
  return [
    ...clusterMetrics(findings),
    ...storeMetrics(findings),
    ...callMetrics(findings),
    ...processMetrics(findings),
  ];
}

function clusterMetrics({ meters, voters, status: { header, status } }: Findings): MetricFamily[] {
  const others = status.members.filter(({ server }) => server !== header.server);
  const to = (server: number): Labels => ({ to: String(server) });
  const met = others.flatMap(({ server, address }) => {
    const meter = meters.peers.get(address);
    return meter === undefined ? [] : [[to(server), meter] as const];
  });
  const isLeader = status.role === KvRole.KV_LEADER;
  const behind = others.map(
    ({ server, matchIndex }) => [to(server), Math.max(0, status.lastIndex - matchIndex)] as const,
  );
  return [
    gauge("has_leader", "1 if this server knows the current leader.", flag(status.leader !== 0)),
    gauge("is_leader", "1 if this server is the leader.", flag(isLeader)),
    counter(
      "leader_changes_total",
      "Number of leader changes that this server has seen.",
      meters.leaderChanges,
    ),
    gauge("members", "Number of cluster members known to this server.", status.members.length),
    ...(voters === undefined
      ? []
      : [
          gauge("voters", "Number of cluster members that vote.", voters),
          gauge(
            "is_member",
            "1 if this server is an active member of a cluster.",
            flag(header.cluster !== 0),
          ),
        ]),
    gauge(
      "peer_reachable",
      "1 if the peer responds to this server.",
      others.map(({ server, reachable }) => [to(server), flag(reachable)]),
    ),
    gauge(
      "peer_behind_entries",
      "Number of log entries that the peer is behind. Reported only by the leader.",
      [...(isLeader ? behind : [])],
    ),
    counter(
      "peer_failures_total",
      "Number of broken connections to the peer.",
      met.map(([labels, { failures }]) => [labels, failures]),
    ),
    histogram(
      "peer_round_trip_seconds",
      "Round-trip time to the peer, for requests that do not use the disk.",
      met.map(([labels, { roundTrips }]) => [labels, roundTrips]),
    ),
    gauge("log_last_index", "Index of the last entry in this server's log.", status.lastIndex),
    gauge(
      "log_applied_index",
      "Index of the last entry applied to this server's store.",
      status.appliedIndex,
    ),
    ...healthFamilies(status.alarms),
  ];
}

function healthFamilies(alarms: number): MetricFamily[] {
  const { state, cause } = healthOf(alarms);
  return [
    gauge(
      "alarm",
      "1 if the alarm is active. Run kv_client status for details.",
      ALARMS.map(([alarm, name]) => [{ alarm: name }, flag((alarms & alarm) !== 0)]),
    ),
    gauge("health", "Always 1. The labels give this server's health state and its cause.", [
      [{ state, cause }, 1],
    ]),
  ];
}

function storeMetrics({ status: { header, status }, settings, holdings }: Findings): MetricFamily[] {
  const data = [
    gauge("revision", "Current revision of this server's store.", header.revision),
    gauge("keys", "Number of keys.", status.keys),
  ];
  if (!("diskFreeBytes" in holdings)) return data;
  const setting = (name: number): KvSettingInUse | undefined =>
    settings.find((one) => one.setting.name === name);
  const limit = (name: number): number => setting(name)?.setting.limit || Number.POSITIVE_INFINITY;
  const reach = setting(KV_HISTORY_REACH);
  const quotas: MetricFamily[] = [
    gauge("live_bytes", "Size of the current keys and values.", setting(KV_QUOTA_BYTES)?.used ?? 0),
    gauge(
      "quota_bytes",
      "Limit on the size of the current keys and values (the cluster setting quota).",
      limit(KV_QUOTA_BYTES),
    ),
    gauge(
      "history_bytes",
      "Size of the history: old values and deleted keys.",
      setting(KV_HISTORY_BYTES)?.used ?? 0,
    ),
    gauge("history_limit_bytes", "Limit on the size of the history.", limit(KV_HISTORY_BYTES)),
    gauge(
      "history_seconds",
      "How far back in time the store can be read; absent if no times are recorded.",
      reach === undefined ? [] : reach.used / 1_000,
    ),
    gauge("history_limit_seconds", "Limit on the age of the history.", limit(KV_HISTORY_MS) / 1_000),
  ];
  return [
    ...data,
    gauge(
      "snapshot_received_ratio",
      "How much of a snapshot has arrived, from 0 to 1; present only during a transfer.",
      holdings.snapshotPercent === undefined ? [] : holdings.snapshotPercent / 100,
    ),
    gauge("sessions", "Number of stored client sessions.", status.sessions),
    ...(settings.length === 0 ? [] : quotas),
    gauge("feature_level", "The cluster's feature level.", holdings.compatibility?.featureLevel ?? []),
    gauge(
      "oldest_release_info",
      "1 for the oldest release that can run this server's data.",
      releaseSeries(holdings.compatibility?.oldestRelease),
    ),
    gauge(
      "compatible_with_info",
      "1 for the release in --compatible-with.",
      releaseSeries(holdings.compatibility?.compatibleWith),
    ),
    gauge("key_memory_bytes", "Memory used by the key index.", holdings.keyMemoryBytes),
    gauge(
      "key_memory_limit_bytes",
      "Memory limit of the key index (--key-memory-mib).",
      holdings.keyMemoryLimitBytes,
    ),
    gauge("file_bytes", "Disk space used by the server's files.", [
      [{ file: "store" }, holdings.storeFileBytes],
      [{ file: "log" }, holdings.logFileBytes],
    ]),
    gauge("disk_free_bytes", "Disk space available to the server.", holdings.diskFreeBytes),
    gauge(
      "disk_pending_seconds",
      "Age of the oldest unfinished write or sync.",
      holdings.diskPendingMs / 1_000,
    ),
  ];
}

function callMetrics({ meters }: Findings): MetricFamily[] {
  const { calls } = meters;
  const failed = calls.filter(({ name }) => isWrite(name)).flatMap((call) => [...call.byOutcome()]);
  return [
    counter(
      "calls_total",
      "Number of client requests to this server, by outcome.",
      calls.flatMap((call) =>
        [...call.byOutcome()].map(([, status, count]) => [{ procedure: call.name, status }, count] as const),
      ),
    ),
    histogram(
      "call_seconds",
      "Latency of client requests, excluding long polls and monitoring requests.",
      calls.filter(({ times }) => !times.isEmpty).map(({ name, times }) => [{ procedure: name }, times]),
    ),
    counter(
      "throttled_total",
      "How often a client was delayed or refused to protect other clients.",
      Object.entries(meters.throttled).map(([reason, count]) => [{ reason }, count] as const),
    ),
    counter(
      "write_wait_seconds_total",
      "Time for which writes were held back.",
      WAIT_CAUSES.map((cause) => [{ cause }, meters.writeWaits.totalSeconds(cause)] as const),
    ),
    gauge(
      RECENT_WAITS_METRIC,
      "Time for which writes were held back in the last minute.",
      WAIT_CAUSES.map((cause) => [{ cause }, meters.writeWaits.lastMinuteSeconds(cause)] as const),
    ),
    counter(
      "proposals_failed_total",
      "Number of writes that the cluster could not complete, including timeouts.",
      failed.reduce((sum, [outcome, , count]) => sum + (FAILURES.has(outcome) ? count : 0), 0),
    ),
    histogram("log_sync_seconds", "Latency of syncing the log to disk.", [[{}, meters.logSyncs]]),
    histogram("checkpoint_seconds", "Duration of store checkpoints.", [[{}, meters.checkpoints]]),
  ];
}

function processMetrics({ meters, status: { status }, holdings }: Findings): MetricFamily[] {
  const { connections, processorMs, busyMs, certificateEndMs, expiringClients } = holdings;
  const certificates =
    certificateEndMs === undefined
      ? []
      : [
          gauge(
            "certificate_expiry_seconds",
            "Expiry time of the server's certificate, in seconds since 1970.",
            certificateEndMs / 1_000,
          ),
          gauge(
            "client_certificate_expiry_seconds",
            "Expiry time of a user's certificate, in seconds since 1970; present only if it expires soon.",
            expiringClients.map(({ user, endMs }) => [{ user }, endMs / 1_000]),
          ),
        ];
  const version = status.software.replace(/^sundial /, "");
  const seconds = (name: string, help: string, type: "gauge" | "counter", ms: number): MetricFamily => ({
    name,
    help,
    type,
    samples: [{ labels: {}, value: ms / 1_000 }],
  });
  return [
    gauge("build_info", "Version of the running server.", [[{ version }, 1]]),
    ...certificates,
    gauge("connections", "Number of open connections from clients and peers.", connections),
    counter(
      "audit_lines_dropped_total",
      "Number of audit log lines that were dropped because they could not be written.",
      meters.droppedAuditLines,
    ),
    counter(
      "busy_seconds_total",
      "Time that the main thread was busy. A rate of 1 means that it is saturated.",
      busyMs / 1_000,
    ),
    seconds("process_cpu_seconds_total", "CPU time used by the process.", "counter", processorMs),
    seconds(
      "process_start_time_seconds",
      "Start time of the process, in seconds since 1970.",
      "gauge",
      meters.startedMs,
    ),
    {
      name: "process_resident_memory_bytes",
      help: "Resident memory of the process.",
      type: "gauge",
      samples: [{ labels: {}, value: status.memoryBytes }],
    },
  ];
}

function flag(holds: boolean): number {
  return holds ? 1 : 0;
}

function releaseSeries(release: string | undefined): (readonly [Labels, number])[] {
  return release === undefined ? [] : [[{ release }, 1]];
}
