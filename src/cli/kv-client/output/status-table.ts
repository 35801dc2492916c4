import { sizeText } from "../../../base/size-text.ts";
import { isGateway, type ServerReport, type UpReport } from "../../../kv/client/admin/server-report.ts";
import {
  alarmsOf,
  haveOtherData,
  isUnformed,
  ownMemoryOf,
} from "../../../kv/front/diagnosis/cluster-view.ts";
import {
  KV_ALARM_AUTHORITY,
  KV_ALARM_BACKLOG,
  KV_ALARM_BEHIND,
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
  KV_ALARM_MEMORY_FULL,
  KV_ALARM_OLDER_MEMBER,
  KV_ALARM_OUT_OF_FILES,
  KV_ALARM_QUOTA_FULL,
  KV_ALARM_SESSIONS_FULL,
  KV_ALARM_SNAPSHOT,
  KV_ALARM_STALLED,
  KV_ALARM_TLS_OFF,
  KV_ALARM_UNREACHABLE,
  type KvMember,
  KvRole,
} from "../../../kv/gen/kv.ts";
import { healthOf } from "../../../kv/protocol/health.ts";
import { compatibilityIn } from "../../../kv/protocol/releases.ts";
import { resourceNamed } from "../../../kv/protocol/resources.ts";
import type { Table } from "./table.ts";

/** Builds the table of `kv_client status`, with a row for each server's report. */
export function statusTable(reports: readonly ServerReport[]): Table {
  const columns = ["TERM", "REVISION", "LOG", "APPLIED", "KEYS", "SESSIONS", "MEMORY"];
  const notes = comparisonsOf(reports);
  return {
    titles: [
      "SERVER",
      "ADDRESS",
      "ROLE",
      ...columns.map((title) => `>${title}`),
      "VERSION",
      ">SYNCED",
      "RTT",
      "NOTE",
    ],
    rows: reports.map((report) =>
      report.up
        ? upRow(report, notes)
        : ["-", report.address, "down", ...columns.map(() => "-"), "-", "-", "-", report.reason],
    ),
  };
}

/** Returns the notes that come from comparing servers: older versions, differing data and different clusters. */
function comparisonsOf(reports: readonly ServerReport[]): ReadonlyMap<ServerReport, string> {
  return new Map([...olderNotes(reports), ...damageNotes(reports), ...otherClusterNotes(reports)]);
}

const ETCD_NOTES: Readonly<Record<number, string>> = {
  [KV_ALARM_QUOTA_FULL]: "etcd is full: no writes",
  [KV_ALARM_DIFFERS]: "etcd has the alarm CORRUPT: no writes",
  [KV_ALARM_FAULT]: "etcd reports an error: see the gateway's log",
};

/** The notes of a server in the state "short", which still stores writes. */
const SHORT_NOTES: Readonly<Record<number, string>> = {
  [KV_ALARM_DISK_FULL]: "disk full: no writes once its reserve is used up",
  [KV_ALARM_OUT_OF_FILES]: "too many open files: no writes once its reserve is used up",
};

const ALARM_NOTES: readonly (readonly [alarm: number, note: string])[] = [
  [KV_ALARM_DIFFERS, "STORE DIFFERS from another server's: see its log"],
  [KV_ALARM_DISK_HUNG, "disk does not respond: cannot store writes"],
  [KV_ALARM_DISK_FULL, "disk full: no writes"],
  [KV_ALARM_OUT_OF_FILES, "too many open files: no writes"],
  [KV_ALARM_UNREACHABLE, "the other servers cannot connect to it"],
  [KV_ALARM_DISK_SLOW, "disk is slow to sync the log"],
  [KV_ALARM_BACKLOG, "checkpoints do not keep up"],
  [KV_ALARM_BEHIND, "behind the leader"],
  [KV_ALARM_DISK_LOW, "little disk space left"],
  [KV_ALARM_DISK_RESERVE, "the remaining space is reserved for deletes"],
  [KV_ALARM_MEMORY_FULL, "memory full of keys: only deletes are accepted"],
  [KV_ALARM_QUOTA_FULL, "quota used up: only deletes are accepted"],
  [KV_ALARM_SESSIONS_FULL, "too many new sessions: further sessions are rejected"],
  [KV_ALARM_SNAPSHOT, "far behind: receiving a snapshot"],
  [KV_ALARM_STALLED, "background work makes no progress: see its log"],
  [KV_ALARM_FAULT, "could not decide a write: see the internal error in its log"],
  [KV_ALARM_TLS_OFF, "denies all clients: restart it with --certs"],
  [KV_ALARM_CERTIFICATE_FILES, "unusable certificate files: see its log before a restart"],
  [KV_ALARM_AUTHORITY, "its CA expires soon or has expired: see its log"],
  [KV_ALARM_CERTIFICATE, "its certificate expires soon or has expired: see its log"],
  [KV_ALARM_HISTORY_KEPT, "keeps all history: kv_client settings history-size=1GiB limits it"],
];

/** Returns a server's alarms and connectivity problems, for the NOTE column. */
function notesOf(report: UpReport): string[] {
  const { header, status, resources = [] } = report;
  const { state } = healthOf(status.alarms);
  const stateNotes = state === "short" ? SHORT_NOTES : {};
  return [
    ...(state === "fit" ? [] : [`health: ${state}`]),
    ...ALARM_NOTES.filter(([alarm]) => (alarmsOf(report) & alarm) !== 0).map(
      ([alarm, note]) => (isGateway(report) ? ETCD_NOTES[alarm] : stateNotes[alarm]) ?? note,
    ),
    ...resources
      .filter(({ refusing }) => refusing)
      .map(({ name }) => `at the limit on ${resourceNamed(name).title}`),
    ...resources
      .filter(({ name, used }) => name === "compacted_history" && used > 0)
      .map(({ used }) => `about ${sizeText(used)} of compacted history awaits removal`),
    ...unreachableNotes(status.members, header.server),
    ...(isUnformed(report) ? ["not an active cluster member yet"] : []),
    ...(!isUnformed(report) && status.leader === 0 ? ["knows no leader"] : []),
  ];
}

function upRow(report: UpReport, comparisons: ReadonlyMap<ServerReport, string>): string[] {
  const { address, header, status } = report;
  const ownBytes = ownMemoryOf(report);
  const notes = [...notesOf(report), ...(comparisons.has(report) ? [comparisons.get(report)!] : [])];
  return [
    isGateway(report) ? "-" : String(header.server),
    address,
    roleOf(report),
    String(header.term),
    String(header.revision),
    String(status.lastIndex),
    String(status.appliedIndex),
    String(status.keys),
    isGateway(report) ? "-" : String(status.sessions),
    ownBytes === undefined ? "-" : megabytes(ownBytes),
    status.software.replace(/^sundial /, ""),
    report.storage === undefined ? "-" : `${report.storage.lastTerm}/${report.storage.lastIndex}`,
    roundTripsText(report),
    notes.join("; "),
  ];
}

/** The round-trip time to each other server, as in `2:1ms,3:82ms`. */
function roundTripsText({ roundTrips = [] }: UpReport): string {
  return (
    roundTrips.map(({ server, microseconds }) => `${server}:${Math.ceil(microseconds / 1_000)}ms`).join() ||
    "-"
  );
}

function unreachableNotes(members: readonly KvMember[], self: number): string[] {
  const gone = members.filter(({ server, reachable }) => server !== self && !reachable);
  if (gone.length === 0) return [];
  return [`cannot reach ${gone.map(({ server, address }) => `${server} (${address})`).join(", ")}`];
}

/** Returns a note for each server whose older version keeps the cluster from enabling new features. */
function olderNotes(reports: readonly ServerReport[]): Map<ServerReport, string> {
  const up = reports.filter((report) => report.up);
  const newer = up.filter(({ status }) => (status.alarms & KV_ALARM_OLDER_MEMBER) !== 0);
  const versions = new Set(newer.map(({ status }) => status.software));
  const older = newer.length === 0 ? [] : up.filter(({ status }) => !versions.has(status.software));
  const waiting = [...versions].join(", ");
  return new Map(
    older.map((report) => [
      report,
      `${report.status.software}: upgrade it to enable the features of ${waiting}`,
    ]),
  );
}

/** Returns a note for each server whose data differs from a peer's at the same revision: one of them is damaged. */
function damageNotes(reports: readonly ServerReport[]): Map<ServerReport, string> {
  const notes = new Map<ServerReport, string>();
  const firsts = new Map<string, UpReport>();
  for (const report of reports) {
    if (!report.up) continue;
    const { cluster, revision } = report.header;
    const first = firsts.get(`${cluster}/${revision}`);
    if (first === undefined) firsts.set(`${cluster}/${revision}`, report);
    else if (haveOtherData(first, report)) {
      notes.set(report, `STORE DIFFERS from server ${first.header.server}: one of them is damaged`);
    }
  }
  return notes;
}

/** Returns a note for each server that belongs to a different cluster than most of the others. */
function otherClusterNotes(reports: readonly ServerReport[]): Map<ServerReport, string> {
  const formed = reports.filter((report): report is UpReport => report.up && report.header.cluster !== 0);
  const clusters = new Map<number, UpReport[]>();
  for (const report of formed) {
    const { cluster } = report.header;
    clusters.set(cluster, [...(clusters.get(cluster) ?? []), report]);
  }
  const [most, ...others] = [...clusters.values()].sort((a, b) => b.length - a.length);
  const servers = most?.map(({ header }) => header.server).join(", ");
  return new Map(others.flat().map((report) => [report, `ANOTHER CLUSTER than that of server ${servers}`]));
}

export function reportJson(report: ServerReport): Record<string, unknown> {
  if (!report.up) return { address: report.address, up: false, reason: report.reason };
  const { address, header, status } = report;
  return {
    address,
    up: true,
    ...header,
    ...status,
    role: roleOf(report),
    roundTrips: report.roundTrips,
    historyMs: report.historyMs ?? null,
    lockPauseMs: report.lockPauseMs,
    syncedTerm: report.storage?.lastTerm,
    syncedIndex: report.storage?.lastIndex,
    resources: report.resources,
    ...compatibilityIn(report.metrics ?? []),
  };
}

function roleOf(report: UpReport): string {
  return isGateway(report) ? "gateway" : ROLE_NAMES[report.status.role];
}

const ROLE_NAMES: Readonly<Record<KvRole, string>> = {
  [KvRole.KV_FOLLOWER]: "follower",
  [KvRole.KV_CANDIDATE]: "candidate",
  [KvRole.KV_LEADER]: "leader",
};

function megabytes(bytes: number): string {
  return `${(bytes / 1_000_000).toFixed(1)} MB`;
}
