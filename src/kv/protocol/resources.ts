/**
 * The table of resources: everything that clients or time can make grow in a server. The metrics, the alert rule,
 * `kv_client status`, the status page and the log all derive from it. The owner of a resource supplies its `Gauge`.
 */
import {
  KV_ALARM_MEMORY_FULL,
  KV_ALARM_OUT_OF_FILES,
  KV_ALARM_QUOTA_FULL,
  KV_ALARM_SESSIONS_FULL,
  type KvResource,
} from "../gen/kv.ts";
import type { LimitSource } from "./limit-sources.ts";

export type ResourceName =
  | "connections"
  | "watchers"
  | "request_memory"
  | "poll_memory"
  | "engine_requests"
  | "partial_requests"
  | "unread_responses"
  | "clients"
  | "permissions"
  | "permission_memory"
  | "memory"
  | "heap"
  | "open_files"
  | "http_connections"
  | "http_requests"
  | "http_waits"
  | "http_memory"
  | "http_callers"
  | "data"
  | "key_memory"
  | "held_key_memory"
  | "history"
  | "compacted_history"
  | "history_debt"
  | "stamps"
  | "leases"
  | "lease_memory"
  | "lock_entries"
  | "sessions"
  | "session_memory"
  | "write_queue"
  | "backlog"
  | "log"
  | "disk_queue"
  | "disk_waits"
  | "snapshot_downloads"
  | "etcd_requests"
  | "etcd_request_memory"
  | "etcd_results"
  | "etcd_unread_results"
  | "etcd_catch_ups"
  | "etcd_change_cache";

/** One row of the table. */
export interface Resource {
  /** Completes the phrase "the limit on". */
  readonly title: string;
  readonly unit: "count" | "bytes";
  /** What an operator should do near the limit. If the gauge reports a `limitSource`, that adds how to raise the limit. */
  readonly advice?: string;
  /** Ordinary work reaches the limit, because the server then discards old items or makes callers wait. */
  readonly isNormallyFull?: true;
  /** The resource is replicated state, so one warning stands for all servers. */
  readonly isShared?: true;
  /** The alarm that reports this limit instead of KV_ALARM_AT_LIMIT. */
  readonly alarm?: number;
  /** The gauge is too slow to be read every second, so it cannot report refusals. */
  readonly isSlowToRead?: true;
}

/** The current use of a resource. */
export interface ResourceUse {
  readonly used: number;
  /** Undefined or infinite if the resource has no limit of its own. */
  readonly limit?: number | undefined;
  /** What sets the limit now, if it has several bounds. */
  readonly limitSource?: LimitSource | undefined;
  /** How often work was refused at the limit since the server started. Undefined if that is not counted. */
  readonly refusals?: number;
  /** Divides `used` between the users, or the addresses of clients without a user. A name can occur several times. */
  readonly holders?: () => Iterable<readonly [name: string, used: number]>;
}

/** Measures a resource, or returns undefined if it cannot. */
export type Gauge = () => ResourceUse | undefined;
export type Gauges = { readonly [Name in ResourceName]?: Gauge };

/** Operators are warned above this share of a limit. `ops/prometheus-rules.yaml` has the same number. */
export const WARNING_SHARE = 0.8;

const CLOSE_CLIENTS = "close unused clients (kv_client clients lists them)";
const SEND_LESS = "make the busiest clients send fewer requests at a time (kv_client clients lists them)";
const MORE_PAGE_CACHE = "give the server more memory for its page cache, or a faster disk";
const FEWER_LEASES = "use shorter TTLs, or let keys share a lease";
const FEWER_SESSIONS = "reuse each client for many writes";
const FEWER_RULES = "grant permissions to groups and on wider prefixes (kv_client access list)";

export const RESOURCES: Readonly<Record<ResourceName, Resource>> = {
  // Both engines
  connections: { title: "connections", unit: "count", advice: CLOSE_CLIENTS },
  watchers: { title: "watching connections", unit: "count", advice: CLOSE_CLIENTS },
  request_memory: { title: "memory for requests", unit: "bytes", advice: SEND_LESS },
  poll_memory: {
    title: "memory for watches and lock waiters",
    unit: "bytes",
    advice: "watch prefixes instead of many keys (kv_client clients counts the watches)",
  },
  engine_requests: {
    title: "requests in the storage engine",
    unit: "bytes",
    advice: SEND_LESS,
    isNormallyFull: true,
  },
  partial_requests: { title: "partly received requests", unit: "bytes", advice: SEND_LESS },
  unread_responses: { title: "unread responses", unit: "bytes", advice: SEND_LESS },
  clients: { title: "remembered clients", unit: "count", isNormallyFull: true },
  permissions: { title: "permissions and revocations", unit: "count", advice: FEWER_RULES, isShared: true },
  permission_memory: {
    title: "memory for permissions and revocations",
    unit: "bytes",
    advice: FEWER_RULES,
    isShared: true,
    isSlowToRead: true,
  },
  memory: {
    title: "the server's memory",
    unit: "bytes",
    advice: "give the server more memory, or close unused clients (kv_client clients lists them)",
  },
  heap: {
    title: "heap memory",
    unit: "bytes",
    advice: "restart the server with more memory, because it exits at this limit",
    isSlowToRead: true,
  },
  open_files: {
    title: "open files",
    unit: "count",
    advice: "raise the limit (ulimit -n)",
    alarm: KV_ALARM_OUT_OF_FILES,
    isSlowToRead: true,
  },

  // HTTP
  http_connections: { title: "HTTP connections", unit: "count", advice: CLOSE_CLIENTS },
  http_requests: { title: "HTTP requests in progress", unit: "count", advice: SEND_LESS },
  http_waits: { title: "HTTP watches and lock waiters", unit: "count", advice: CLOSE_CLIENTS },
  http_memory: { title: "memory for HTTP bodies", unit: "bytes", advice: SEND_LESS },
  http_callers: { title: "HTTP callers", unit: "count" },

  // The native engine
  data: {
    title: "keys and values",
    unit: "bytes",
    advice:
      "delete keys (kv_client du shows what uses the space), or allow more with kv_client settings quota=…",
    isShared: true,
    alarm: KV_ALARM_QUOTA_FULL,
  },
  key_memory: {
    title: "memory for keys",
    unit: "bytes",
    advice: "delete keys (kv_client du counts them by prefix)",
    isShared: true,
    alarm: KV_ALARM_MEMORY_FULL,
  },
  held_key_memory: {
    title: "memory for deleted keys that unreachable members hold",
    unit: "bytes",
    isSlowToRead: true,
  },
  history: { title: "history", unit: "bytes", isShared: true, isNormallyFull: true },
  compacted_history: { title: "compacted history that is still on disk", unit: "bytes" },
  history_debt: {
    title: "history that awaits removal",
    unit: "bytes",
    advice:
      "this passes after a backup or a change of history-size; if it lasts, give the server a faster disk, or write less",
  },
  stamps: { title: "times and authors of changes", unit: "bytes", isShared: true, isSlowToRead: true },
  leases: { title: "leases", unit: "count", advice: FEWER_LEASES, isShared: true },
  lease_memory: {
    title: "memory for leases",
    unit: "bytes",
    advice: `${FEWER_LEASES}, or give the servers more memory`,
    isShared: true,
  },
  lock_entries: {
    title: "lock holders and waiters",
    unit: "count",
    advice: "release unused locks and leases (kv_client clients counts the waiters)",
    isShared: true,
  },
  sessions: {
    title: "sessions",
    unit: "count",
    advice: FEWER_SESSIONS,
    isShared: true,
    alarm: KV_ALARM_SESSIONS_FULL,
  },
  session_memory: {
    title: "memory for idle sessions",
    unit: "bytes",
    advice: FEWER_SESSIONS,
    isShared: true,
    alarm: KV_ALARM_SESSIONS_FULL,
  },
  write_queue: { title: "queued writes", unit: "bytes", advice: SEND_LESS },
  backlog: { title: "changes awaiting a checkpoint", unit: "bytes", isNormallyFull: true },
  log: { title: "log files", unit: "bytes" },
  disk_queue: {
    title: "the number or waiting time of reads queued for the disk",
    unit: "count",
    advice: MORE_PAGE_CACHE,
  },
  disk_waits: { title: "requests that wait for the disk", unit: "count", advice: MORE_PAGE_CACHE },
  snapshot_downloads: { title: "snapshot downloads", unit: "count", advice: "make fewer backups at a time" },

  // The etcd gateway
  etcd_requests: { title: "requests to etcd", unit: "count", advice: SEND_LESS },
  etcd_request_memory: { title: "memory for requests to etcd", unit: "bytes", advice: SEND_LESS },
  etcd_results: {
    title: "memory for results from etcd",
    unit: "bytes",
    advice: "check that etcd responds, or read fewer large values at a time",
    isNormallyFull: true,
  },
  etcd_unread_results: {
    title: "results from etcd that clients have not read",
    unit: "bytes",
    advice: "find the clients that do not read their responses",
  },
  etcd_catch_ups: {
    title: "watches that read etcd's history",
    unit: "count",
    advice: "start fewer watches from old revisions at a time",
    isNormallyFull: true,
  },
  etcd_change_cache: { title: "cached changes", unit: "bytes", isNormallyFull: true },
};

export const RESOURCE_NAMES = Object.keys(RESOURCES) as ResourceName[];

/** Returns the row for a name that a server has reported. The resource of a later release gets a row without warnings. */
export function resourceNamed(name: string): Resource {
  if (Object.hasOwn(RESOURCES, name)) return RESOURCES[name as ResourceName];
  return { title: name, unit: "count", isNormallyFull: true };
}

/** Returns the used share of the limit, or undefined if there is no limit to warn of. */
export function usageRatio({
  name,
  used,
  limit,
}: Pick<KvResource, "name" | "used" | "limit">): number | undefined {
  if (limit === null || resourceNamed(name).isNormallyFull) return undefined;
  return limit === 0 ? 1 : used / limit;
}

export function isNearLimit(resource: Pick<KvResource, "name" | "used" | "limit">): boolean {
  return (usageRatio(resource) ?? 0) > WARNING_SHARE;
}

/** Whether `kv_client status` and the page warn of a resource, and so need its holder. */
export function needsAttention(resource: KvResource): boolean {
  return resource.refusing || isNearLimit(resource);
}
