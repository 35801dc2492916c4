import { isGateway, type UpReport } from "../../client/admin/server-report.ts";
import {
  KV_ALARM_AT_LIMIT,
  KV_ALARM_DISK_RESERVE,
  KV_ALARM_HISTORY_SHORT,
  type KvMetric,
  type KvResource,
  KvRole,
  KvSeverity,
  KvStanding,
} from "../../gen/kv.ts";
import { type Health, healthOf } from "../../protocol/health.ts";
import { RESOURCES, type Resource, resourceNamed, usageRatio } from "../../protocol/resources.ts";
import { ownMemoryOf } from "../diagnosis/cluster-view.ts";
import { diagnose } from "../diagnosis/diagnosis.ts";
import { levelNotes, levelWarnings } from "../diagnosis/level-notes.ts";
import type { Problem } from "../diagnosis/problems.ts";
import { resourceWarnings } from "../diagnosis/resource-problems.ts";
import type { ClusterWatch, ObservedMember } from "./cluster-watch.ts";
import type { Figures } from "./figures.ts";

/** The data for the status page. Its strings are untrusted, so the page must display them literally. */
export interface PageData {
  /** The id of the server that collected the data. */
  readonly self: number;
  readonly timeMs: number;
  /** Whether the viewer may fetch `clients.json`. */
  readonly mayListClients?: boolean;
  readonly sentence: string;
  readonly problems: readonly Problem[];
  /** The limits that are near, and other conditions that are no problems yet. */
  readonly warnings: readonly string[];
  /** The sentences on the feature level. */
  readonly notes: readonly string[];
  readonly servers: readonly ServerData[];
  /**
   * The id of the server whose totals are the cluster's: the leader, or a gateway whose etcd has one. It is undefined
   * without a quorum, because the servers that still respond may lack any number of writes.
   */
  readonly currentServer?: number | undefined;
  readonly resources: readonly ResourceData[];
  /** The times of `charts`, oldest first. */
  readonly times: readonly number[];
  /** The series by chart and server id. A value is null if the server did not respond or had nothing to measure. */
  readonly charts: Readonly<Record<keyof Figures, Readonly<Record<string, readonly (number | null)[]>>>>;
  /** Recent log lines from all members, newest first. */
  readonly events: readonly EventData[];
}

export interface ServerData {
  readonly server: number;
  readonly address: string;
  /** `leader`, `follower`, `candidate`, `learner`, `joining`, `gateway` or `down`. */
  readonly role: string;
  /** Why the server is considered down. */
  readonly reason?: string;
  /** When polling first found the server down, or undefined if no poll saw that happen. */
  readonly downSinceMs?: number | undefined;
  readonly version?: string;
  readonly health?: Health;
  /** Whether the server refuses requests at a limit. */
  readonly isRefusing?: boolean;
  readonly revision?: number;
  /** The number of committed log entries that the server has not applied yet, or undefined without a leader. */
  readonly behind?: number | undefined;
  readonly startedMs?: number;
  /** Whether the size limit keeps the history shorter than its configured age. */
  readonly isHistoryShort?: boolean;
  /** The server's memory without mapped files, or undefined if the server does not report it. */
  readonly ownMemoryBytes?: number | undefined;
  /** Selected metrics, by their names in docs/reference/metrics.md without the prefix `sundial_`. */
  readonly values: Readonly<Record<string, number>>;
}

export interface ResourceData extends Pick<Resource, "title" | "unit"> {
  /** The use on each of `PageData.servers`, or null if it is unknown. */
  readonly uses: readonly (UseData | null)[];
}

export interface UseData extends Pick<KvResource, "used" | "limit" | "refusing"> {
  /** The used share of the limit, or undefined if there is no limit to warn of. */
  readonly ratio: number | undefined;
}

export interface EventData {
  readonly timeMs: number;
  readonly server: number;
  readonly severity: "info" | "warning" | "error";
  readonly text: string;
}

const EVENTS_SHOWN = 50;
const ROLES: Readonly<Record<KvRole, string>> = {
  [KvRole.KV_FOLLOWER]: "follower",
  [KvRole.KV_CANDIDATE]: "candidate",
  [KvRole.KV_LEADER]: "leader",
};
const SEVERITIES: Readonly<Record<KvSeverity, EventData["severity"]>> = {
  [KvSeverity.KV_INFO]: "info",
  [KvSeverity.KV_WARNING]: "warning",
  [KvSeverity.KV_ERROR]: "error",
};
const SHOWN: ReadonlySet<string> = new Set([
  "keys",
  "live_bytes",
  "quota_bytes",
  "history_bytes",
  "history_limit_bytes",
  "history_seconds",
  "history_limit_seconds",
  "sessions",
  "key_memory_bytes",
  "key_memory_limit_bytes",
  "disk_free_bytes",
  "connections",
  "certificate_expiry_seconds",
]);

/** The alarms of a server that refuses some requests, even if its health state is `fit`. */
const REFUSING_ALARMS = Object.values(RESOURCES).reduce(
  (alarms, { alarm = 0 }) => alarms | alarm,
  KV_ALARM_AT_LIMIT | KV_ALARM_DISK_RESERVE,
);

export interface Viewer {
  /** The page has the charts up to this time already. */
  readonly sinceMs: number;
  readonly isAdmin: boolean;
}

export function pageData(
  watch: ClusterWatch,
  self: number,
  nowMs: number,
  { sinceMs, isAdmin }: Viewer,
): PageData {
  const members = isAdmin ? watch.members : watch.members.map(withoutHolders);
  const moments = watch.moments.filter(({ timeMs }) => timeMs > sinceMs);
  const current = currentReport(members, self);
  const ids = [...new Set(watch.moments.flatMap(({ figures }) => [...figures.keys()]))];
  const chart = (figure: keyof Figures): Record<string, (number | null)[]> =>
    Object.fromEntries(
      ids.map((id) => [id, moments.map(({ figures }) => rounded(figures.get(id)?.[figure]))]),
    );
  return {
    self,
    timeMs: nowMs,
    mayListClients: isAdmin,
    ...diagnose(members),
    warnings: [...levelWarnings(members), ...resourceWarnings(members)],
    notes: levelNotes(members),
    resources: resourceData(members),
    servers: members.map((member) => serverData(member, current)),
    currentServer: current?.header.server,
    times: moments.map(({ timeMs }) => timeMs),
    charts: {
      writes: chart("writes"),
      reads: chart("reads"),
      failedWrites: chart("failedWrites"),
      failedReads: chart("failedReads"),
      syncMs: chart("syncMs"),
      busy: chart("busy"),
      writeMs: chart("writeMs"),
      readMs: chart("readMs"),
    },
    events: eventsOf(members),
  };
}

/** Returns the report of a server that is known to have every committed write of this server's cluster. */
function currentReport(members: readonly ObservedMember[], self: number): UpReport | undefined {
  const reports = members.map(({ report }) => report).filter((report) => report.up);
  const cluster = reports.find(({ header }) => header.server === self)?.header.cluster;
  const peers = reports.filter(({ header }) => header.cluster === cluster);
  // A leader that has been replaced may not know that yet.
  const term = Math.max(...peers.map(({ header }) => header.term));
  return peers.find((report) =>
    isGateway(report)
      ? report.status.leader !== 0
      : report.status.role === KvRole.KV_LEADER && report.header.term === term,
  );
}

function withoutHolders(member: ObservedMember): ObservedMember {
  const { report } = member;
  if (!report.up) return member;
  const resources = report.resources?.map((resource) => ({ ...resource, holder: null }));
  return { ...member, report: { ...report, resources } };
}

function serverData(
  { seat, report, metrics, downSinceMs }: ObservedMember,
  current: UpReport | undefined,
): ServerData {
  const { server, address, standing } = seat!;
  if (!report.up) return { server, address, role: "down", reason: report.reason, downSinceMs, values: {} };
  const { header, status } = report;
  const started = metrics.find(({ name }) => name === "process_start_time_seconds")?.value;
  const values: Record<string, number> = { memory_bytes: status.memoryBytes, ...valuesOf(metrics) };
  if (values["connections"] !== undefined)
    values["connections"] += report.resources?.find(({ name }) => name === "http_connections")?.used ?? 0;
  const seats = { [KvStanding.KV_VOTER]: isGateway(report) ? "gateway" : ROLES[status.role] } as Readonly<
    Record<KvStanding, string>
  >;
  return {
    server,
    address,
    version: status.software.replace(/^sundial /, ""),
    health: healthOf(status.alarms),
    isRefusing: (status.alarms & REFUSING_ALARMS) !== 0,
    revision: header.revision,
    role: seats[standing] ?? (standing === KvStanding.KV_LEARNER ? "learner" : "joining"),
    behind: current && Math.max(0, current.status.commitIndex - status.appliedIndex),
    isHistoryShort: (status.alarms & KV_ALARM_HISTORY_SHORT) !== 0,
    ...(started !== undefined && { startedMs: started * 1_000 }),
    ownMemoryBytes: ownMemoryOf(report),
    values,
  };
}

function resourceData(members: readonly ObservedMember[]): ResourceData[] {
  const lists = members.map(({ report }) => (report.up ? (report.resources ?? []) : []));
  const names = new Set(lists.flat().map(({ name }) => name));
  return [...names].map((name) => {
    const { title, unit } = resourceNamed(name);
    return {
      title,
      unit,
      uses: lists.map((list) => useData(list.find((resource) => resource.name === name))),
    };
  });
}

function useData(resource: KvResource | undefined): UseData | null {
  if (resource === undefined) return null;
  const { used, limit, refusing } = resource;
  return { used, limit, refusing, ratio: usageRatio(resource) };
}

function valuesOf(metrics: readonly KvMetric[]): Record<string, number> {
  const shown = metrics.map(({ name, value }) => [name.replace("sundial_", ""), value] as const);
  const files = metrics.filter(({ name }) => name === "sundial_file_bytes");
  return {
    ...Object.fromEntries(shown.filter(([name, value]) => SHOWN.has(name) && Number.isFinite(value))),
    ...(files.length > 0 && { file_bytes: files.reduce((sum, { value }) => sum + value, 0) }),
  };
}

function eventsOf(members: readonly ObservedMember[]): readonly EventData[] {
  return members
    .flatMap(({ seat, lines }) =>
      lines.map(({ timeMs, severity, text }) => ({
        timeMs,
        server: seat!.server,
        severity: SEVERITIES[severity],
        text,
      })),
    )
    .sort((a, b) => b.timeMs - a.timeMs)
    .slice(0, EVENTS_SHOWN);
}

/** Rounds to three significant digits, which is enough for a chart and keeps the response small. */
function rounded(value: number | null | undefined): number | null {
  return value === null || value === undefined ? null : Number(value.toPrecision(3));
}
