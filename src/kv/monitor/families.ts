import {
  KV_ALARM_CERTIFICATE,
  KV_ALARM_DIFFERS,
  KV_ALARM_DISK_FULL,
  KV_ALARM_DISK_HUNG,
  KV_ALARM_FAULT,
  KV_ALARM_HISTORY_KEPT,
  KV_ALARM_HISTORY_WAITS,
  KV_ALARM_MEMORY_FULL,
  KV_ALARM_OLDER_MEMBER,
  KV_ALARM_QUOTA_FULL,
  KV_ALARM_SESSIONS_FULL,
  KV_ALARM_SNAPSHOT,
  KV_ALARM_STALLED,
  KV_HISTORY_BYTES,
  KV_QUOTA_BYTES,
  KvRole,
  type KvSettingInUse,
  KvStatus,
  type KvStatusRes,
} from "../gen/kv.ts";
import { isWrite } from "../procedures.ts";
import type { Outcome } from "./call-counter.ts";
import type { Meters } from "./meters.ts";
import { counter, gauge, histogram, type Labels, type MetricFamily } from "./metric-family.ts";

/** What a server takes of its machine. */
export interface ProcessHoldings {
  readonly connections: number;
  /** Since the start of the process. */
  readonly processorMs: number;
  /** How long its one thread was not waiting. */
  readonly busyMs: number;
  /** Since 1970; undefined: it has none. */
  readonly certificateEndMs: number | undefined;
}

/** What the data of a server with a store of its own take. */
export interface DataHoldings {
  /** How much of a snapshot has arrived; undefined: none is being received. */
  readonly snapshotPercent?: number | undefined;
  readonly keyMemoryBytes: number;
  readonly keyMemoryLimitBytes: number;
  /** What its files have taken of the disk, and what is left there. */
  readonly storeFileBytes: number;
  readonly logFileBytes: number;
  readonly diskFreeBytes: number;
  /** The age of the oldest unfinished write or sync; 0 if there is none. */
  readonly diskPendingMs: number;
}

/** All that there is to tell of a server. */
export interface Findings {
  readonly meters: Meters;
  readonly status: KvStatusRes;
  /** Empty as long as it takes part in no cluster. */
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
  [KV_ALARM_HISTORY_WAITS, "history_waits"],
  [KV_ALARM_CERTIFICATE, "certificate_ends"],
  [KV_ALARM_STALLED, "stalled"],
  [KV_ALARM_DIFFERS, "store_differs"],
  [KV_ALARM_FAULT, "fault"],
  [KV_ALARM_DISK_HUNG, "disk_hung"],
];

/** A write that came to this was wanted, and the cluster could not do it. */
const FAILURES: ReadonlySet<Outcome> = new Set<Outcome>([
  ...[KvStatus.KV_NO_SPACE, KvStatus.KV_BUSY, KvStatus.KV_UNAVAILABLE, KvStatus.KV_UNCERTAIN],
  "failed",
]);

/** `docs/monitoring.md` lists them for operators. */
export function familiesOf(findings: Findings): readonly MetricFamily[] {
  return [...ofCluster(findings), ...ofStore(findings), ...ofCalls(findings), ...ofProcess(findings)];
}

function ofCluster({ meters, status: { header, status } }: Findings): MetricFamily[] {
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
    gauge("has_leader", "1 while this server knows who leads the cluster.", flag(status.leader !== 0)),
    gauge("is_leader", "1 while this server leads.", flag(isLeader)),
    counter("leader_changes_total", "How often this server has got another leader.", meters.leaderChanges),
    gauge("members", "Servers in the cluster, as this one knows them.", status.members.length),
    gauge(
      "peer_reachable",
      "1 while the other server answers this one.",
      others.map(({ server, reachable }) => [to(server), flag(reachable)]),
    ),
    gauge("peer_behind_entries", "Log entries that the other server lacks; only the leader knows.", [
      ...(isLeader ? behind : []),
    ]),
    counter(
      "peer_failures_total",
      "Connections to the other server that broke.",
      met.map(([labels, { failures }]) => [labels, failures]),
    ),
    histogram(
      "peer_round_trip_seconds",
      "How long a question to the other server takes that needs no disk.",
      met.map(([labels, { roundTrips }]) => [labels, roundTrips]),
    ),
    gauge("log_last_index", "The last entry of this server's log.", status.lastIndex),
    gauge("log_applied_index", "The last entry that is in this server's store.", status.appliedIndex),
    gauge(
      "alarm",
      "1 while there is something to be done: see kv_client status.",
      ALARMS.map(([alarm, name]) => [{ alarm: name }, flag((status.alarms & alarm) !== 0)]),
    ),
  ];
}

function ofStore({ status: { header, status }, settings, holdings }: Findings): MetricFamily[] {
  const data = [
    gauge("revision", "The latest change in this server's store.", header.revision),
    gauge("keys", "Keys that exist.", status.keys),
  ];
  if (!("diskFreeBytes" in holdings)) return data;
  const setting = (name: number): KvSettingInUse | undefined =>
    settings.find((one) => one.setting.name === name);
  const limit = (name: number): number => setting(name)?.setting.limit || Number.POSITIVE_INFINITY;
  const quotas: MetricFamily[] = [
    gauge("live_bytes", "Keys and values as of now.", setting(KV_QUOTA_BYTES)?.used ?? 0),
    gauge("quota_bytes", "What these may take; the cluster's setting quota.", limit(KV_QUOTA_BYTES)),
    gauge("history_bytes", "Earlier values and deleted keys.", setting(KV_HISTORY_BYTES)?.used ?? 0),
    gauge("history_limit_bytes", "What these may take.", limit(KV_HISTORY_BYTES)),
  ];
  return [
    ...data,
    gauge(
      "snapshot_received_ratio",
      "How much of a snapshot has arrived, from 0 to 1; present only during a transfer.",
      holdings.snapshotPercent === undefined ? [] : holdings.snapshotPercent / 100,
    ),
    gauge("sessions", "Sessions of clients that are remembered.", status.sessions),
    ...(settings.length === 0 ? [] : quotas),
    gauge("key_memory_bytes", "What keys take in memory.", holdings.keyMemoryBytes),
    gauge("key_memory_limit_bytes", "What they may take: --key-memory-mib.", holdings.keyMemoryLimitBytes),
    gauge("file_bytes", "What the server's files take on its disk.", [
      [{ file: "store" }, holdings.storeFileBytes],
      [{ file: "log" }, holdings.logFileBytes],
    ]),
    gauge("disk_free_bytes", "What is left for it on that disk.", holdings.diskFreeBytes),
    gauge(
      "disk_pending_seconds",
      "Age of the oldest unfinished write or sync.",
      holdings.diskPendingMs / 1_000,
    ),
  ];
}

function ofCalls({ meters }: Findings): MetricFamily[] {
  const { calls } = meters;
  const failed = calls.filter(({ name }) => isWrite(name)).flatMap((call) => [...call.byOutcome()]);
  return [
    counter(
      "calls_total",
      "Calls of clients to this server, by what they came to.",
      calls.flatMap((call) =>
        [...call.byOutcome()].map(([, status, count]) => [{ procedure: call.name, status }, count] as const),
      ),
    ),
    histogram(
      "call_seconds",
      "How long they took; those that may wait for something to happen, and those of monitoring, are left out.",
      calls.filter(({ times }) => !times.isEmpty).map(({ name, times }) => [{ procedure: name }, times]),
    ),
    counter(
      "throttled_total",
      "How often a client was delayed or refused to protect other clients.",
      Object.entries(meters.throttled).map(([reason, count]) => [{ reason }, count] as const),
    ),
    counter(
      "proposals_failed_total",
      "Writes that the cluster could not do, or not in time.",
      failed.reduce((sum, [outcome, , count]) => sum + (FAILURES.has(outcome) ? count : 0), 0),
    ),
    histogram("log_sync_seconds", "How long the disk takes to make the log durable.", [
      [{}, meters.logSyncs],
    ]),
    histogram("checkpoint_seconds", "How long it takes to bring the store to the disk.", [
      [{}, meters.checkpoints],
    ]),
  ];
}

function ofProcess({ meters, status: { status }, holdings }: Findings): MetricFamily[] {
  const { connections, processorMs, busyMs, certificateEndMs } = holdings;
  const certificates =
    certificateEndMs === undefined
      ? []
      : [
          gauge(
            "certificate_expiry_seconds",
            "When its certificate ends, in seconds since 1970.",
            certificateEndMs / 1_000,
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
    gauge("build_info", "Which version runs.", [[{ version }, 1]]),
    ...certificates,
    gauge("connections", "Connections of clients and of other servers.", connections),
    counter(
      "busy_seconds_total",
      "How long the server's thread was not waiting; 1 a second is all.",
      busyMs / 1_000,
    ),
    seconds("process_cpu_seconds_total", "Processor time of the process.", "counter", processorMs),
    seconds("process_start_time_seconds", "When it began, in seconds since 1970.", "gauge", meters.startedMs),
    {
      name: "process_resident_memory_bytes",
      help: "Memory of the process.",
      type: "gauge",
      samples: [{ labels: {}, value: status.memoryBytes }],
    },
  ];
}

function flag(holds: boolean): number {
  return holds ? 1 : 0;
}
