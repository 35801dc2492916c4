/**
 * The text and the severity of each event that `kv_server` logs.
 *
 * Tested in `test/system/e2e/transcript.test.ts` and `test/system/e2e/snapshot.test.ts`.
 */

import { inspect } from "node:util";
import type { Shortage } from "../../base/shortage.ts";
import { sizeText } from "../../base/size-text.ts";
import type { EtcdEvent } from "../../kv/etcd/health.ts";
import type { CertificateEvent, PortEvent } from "../../kv/front/events.ts";
import type { ThrottleReason } from "../../kv/front/monitor/meters.ts";
import { KvSeverity } from "../../kv/gen/kv.ts";
import { type RaftMember, RaftStanding } from "../../kv/gen/raft.ts";
import type { Awaited } from "../../kv/native/members/formation.ts";
import type { ServerEvent } from "../../kv/native/process/events.ts";
import type { FileSystemKind } from "../../kv/native/process/file-system.ts";
import { REPLACE_AUTHORITY } from "../../kv/platform/certs/validity.ts";
import type { Health, HealthCause } from "../../kv/protocol/health.ts";
import { adviceFor, limitText } from "../../kv/protocol/resource-text.ts";
import { describeRise } from "./call-log.ts";

/** Formats a server event as a log line. */
export function describeEvent(
  event: Exclude<ServerEvent | EtcdEvent, { kind: "failed" | "removed" | "identified" | "leasesExpired" }>,
): string {
  if (event.kind === "heavyClient" || "resource" in event) return describeLoad(event);
  if (event.kind === "memoryLimit") return describeMemoryLimit(event);
  switch (event.kind) {
    case "listening":
      return `listening on ${[...new Set([event.address, event.advertised])].join(", for others ")}`;
    case "etcdServes":
      return `serving from ${`etcd ${event.version}`.trim()}, with ${event.members} member${event.members === 1 ? "" : "s"}`;
    case "unusualDisk":
    case "tornTail":
    case "lostTail":
    case "diskHung":
    case "diskRecovered":
      return describeDisk(event);
    case "snapshotCompleted":
    case "receivingSnapshot":
    case "receivedSnapshot":
    case "snapshotRefused":
    case "sendingSnapshot":
      return describeSnapshot(event);
    case "restoring":
    case "restored":
    case "restoredBefore":
    case "restoreSourceChanged":
    case "restoreIgnored":
      return describeRestore(event);
    case "elected":
      return `elected leader in term ${event.term}`;
    case "following":
      return `following server ${event.leader} in term ${event.term}`;
    case "leaderless":
      return "no leader: a majority of the servers is unreachable or cannot write to disk, so writes and linearizable reads are blocked. Run kv_client status to see which servers are down. If the others are running, check their logs: they may reject this server's certificate. If all members known to this server were replaced, restart it with --join=<a current member>";
    case "health":
      return describeHealth(event);
    case "shortage":
      return event.of === null ? SHORTAGE_END_TEXTS[event.previous!] : SHORTAGE_TEXTS[event.of];
    case "ownNameIsLoopback":
    case "httpNameIsLoopback":
    case "fewerConnections":
    case "callFailed":
    case "connectionFailed":
      return describeConnections(event);
    case "sharedId":
    case "refused":
    case "peerLost":
    case "peerBack":
    case "handingOver":
      return describeOtherServer(event);
    case "certificateEnds":
    case "clientCertificateEnds":
    case "certificatesMissing":
    case "certificatesRenewed":
    case "certificatesUnfit":
    case "callerNotTrusted":
    case "peerNotTrusted":
    case "accessEnded":
      return describeCertificateEvent(event);
    case "etcdProblem":
    case "finding":
      return event.message;
    default:
      return event.kind === "levelRose" || event.kind === "holdTooLate"
        ? describeLevel(event)
        : describeMembers(event);
  }
}

type MembersEvent = Extract<
  ServerEvent,
  | { cluster: unknown }
  | { awaited: unknown }
  | { kind: "excluded" | "expectedAt" | "peersDiffer" | "returning" | "notReadmitted" }
>;

function describeMembers(event: MembersEvent): string {
  switch (event.kind) {
    case "waiting":
      return `waiting for ${awaitedText(event.awaited, " and ")} to form the cluster`;
    case "asking":
      return `waiting for the member list from ${awaitedText(event.awaited, " or ")}`;
    case "excluded":
      return `waiting to ${event.isRestoring ? "form the restored cluster" : "be added to the cluster"}: ${event.message}`;
    case "joined":
      return `joined the cluster: ${members(event.cluster.members)}`;
    case "membersChanged":
      return `the members are now ${members(event.cluster.members)}`;
    case "expectedAt":
      return `this server's address in the cluster has changed to ${event.address}; restart it at that address`;
    case "formed":
      return `cluster formed: ${members(event.cluster.members)}`;
    case "returning":
      return `asking ${event.addresses.join(" and ")} to be readmitted, which requires a quorum without this server; if the quorum is permanently lost, see --accept-loss in docs/operations/troubleshooting.md`;
    case "notReadmitted":
      return `not readmitted yet: ${event.message}`;
    case "rejoined":
      return `back in the cluster: ${members(event.cluster.members)}`;
    case "peersDiffer":
      return `--peers differs from the stored member list; using the stored list: ${event.addresses.join(", ") || "no others"}`;
  }
}

type ConnectionEvent = Extract<
  ServerEvent,
  {
    kind: "ownNameIsLoopback" | "httpNameIsLoopback" | "fewerConnections" | "callFailed" | "connectionFailed";
  }
>;

function describeConnections(event: ConnectionEvent): string {
  switch (event.kind) {
    case "ownNameIsLoopback":
      return `${event.host} resolves to the loopback address ${event.ip} on this machine, so other machines cannot connect; start the server with --host=0.0.0.0 --advertise=${event.advertised}, or correct the entry for ${event.host} in /etc/hosts`;
    case "httpNameIsLoopback":
      return `--http: ${event.host} resolves to the loopback address ${event.ip} on this machine, so Prometheus cannot connect from another machine; start the server with --http=0.0.0.0:${event.port}, or correct the entry for ${event.host} in /etc/hosts`;
    case "fewerConnections":
      return `accepting at most ${event.connections} ${event.isHttp ? "HTTP " : ""}connections, because the open file limit is ${event.openFiles} (ulimit -n)`;
    case "callFailed":
      return `internal error in ${event.procedure} for ${event.peer}: ${inspect(event.error)}`;
    case "connectionFailed":
      return `internal error in the connection with ${event.peer}: ${inspect(event.error)}`;
  }
}

const CAUSE_TEXTS: Readonly<Record<Exclude<HealthCause, "none">, string>> = {
  disk_hung: "this server's disk hangs",
  unreachable: "the other servers cannot connect to this one; check its firewall and its address",
  out_of_files: "this server has run out of file descriptors",
  disk_full: "this server has run out of disk space",
  memory_full: "this server's memory is full of keys",
  far_behind: "this server needs a snapshot",
  disk_slow: "this server's disk is slow to sync the log",
  backlog: "this server's checkpoints do not keep up with the writes",
  behind: "this server is behind the leader",
  disk_low: "little disk space is left; free some before writes fail",
};

function describeHealth({ state, cause }: Health): string {
  if (cause === "none") return `health: ${state}`;
  return `health: ${state}, ${state === "fit" ? "but" : "because"} ${CAUSE_TEXTS[cause]}`;
}

type DiskEvent = Extract<ServerEvent, { kind: "unusualDisk" | `${string}Tail` | `disk${string}` }>;

function describeDisk(event: DiskEvent): string {
  switch (event.kind) {
    case "unusualDisk":
      return DISK_NOTES[event.fileSystem](event.name);
    case "tornTail":
      return `truncated ${event.bytes} bytes at the end of the log, which held an incomplete or damaged record; this is normal after a crash, but if the disk damaged the record, acknowledged writes may be missing from this server`;
    case "lostTail":
      return describeLostTail(event);
    case "diskHung":
      return `the disk does not respond: a write or sync has been pending for ${event.pendingMs / 1_000} s, so this server cannot store writes. Check the disk, and do not stop any other server`;
    case "diskRecovered":
      return "the disk responds again";
  }
}

function describeLostTail({ index, isAccepted }: Extract<ServerEvent, { kind: "lostTail" }>): string {
  const sequel = isAccepted
    ? `Continuing without the entries after ${index}, because --accept-loss is set`
    : `This server will not vote until it has fetched the entries after ${index} from the other servers`;
  return `the end of the log is lost. A crash cannot cause this, so check the disk. ${sequel}`;
}

type SnapshotEvent = Extract<ServerEvent, { kind: `snapshot${string}` | `${string}Snapshot` }>;

function describeSnapshot(event: SnapshotEvent): string {
  switch (event.kind) {
    case "snapshotCompleted":
      return `completed an interrupted snapshot installation; the log continues after entry ${event.index}`;
    case "receivingSnapshot":
      return `receiving a snapshot from server ${event.from}: ${event.percent} %`;
    case "receivedSnapshot":
      return `now has the snapshot from server ${event.from}, up to revision ${event.revision}`;
    case "snapshotRefused":
      return `rejected the snapshot from server ${event.from}: ${event.problem}`;
    case "sendingSnapshot":
      return `server ${event.to} is too far behind to catch up from the log: sending a snapshot up to revision ${event.revision}`;
  }
}

function describeLevel(event: Extract<ServerEvent, { kind: "levelRose" | "holdTooLate" }>): string {
  if (event.kind === "levelRose") return describeRise(event.level, event.cause);
  return `the feature level is already ${event.level}, so a downgrade to ${event.release} is impossible; --compatible-with=${event.release} only prevents a further rise`;
}

type OtherServerEvent = Extract<
  ServerEvent,
  { kind: "sharedId" | "refused" | "peerLost" | "peerBack" | "handingOver" }
>;

function describeOtherServer(event: OtherServerEvent): string {
  switch (event.kind) {
    case "sharedId":
      return `the server at ${event.address} also has --id=${event.server}; give each server a unique id`;
    case "refused":
      return `refused by server ${event.by}: ${event.message}`;
    case "peerLost":
      return `server ${event.server} (${event.address}) cannot be reached`;
    case "peerBack":
      return `server ${event.server} (${event.address}) is back after ${Math.round(event.awayMs / 1_000)} s`;
    case "handingOver":
      return event.cause === "none"
        ? `handing leadership over to server ${event.to}`
        : `handing leadership over to server ${event.to}, because ${CAUSE_TEXTS[event.cause]}`;
  }
}

type RestoreEvent = Extract<ServerEvent, { kind: `restor${string}` }>;

function describeRestore(event: RestoreEvent): string {
  switch (event.kind) {
    case "restoring":
      return `restoring ${event.file} up to revision ${event.revision}`;
    case "restored":
      return `restored the store from the file; the next write has revision ${event.revision + 1}`;
    case "restoredBefore":
      return `the data directory was already restored from ${event.file}: there is nothing to restore`;
    case "restoreSourceChanged":
      return `--restore has no effect: this data directory was restored earlier, and ${event.file} has been deleted or changed since. Remove the flag; to restore again, give all servers an empty --data-dir`;
    case "restoreIgnored":
      return "--restore has no effect, since this server was added to a running cluster; to restore, give all servers an empty --data-dir";
  }
}

function describeAuthorityEnd(
  name: string,
  { day, daysLeft }: { readonly day: string; readonly daysLeft: number },
): string {
  const end = daysLeft < 0 ? `expired on ${day}` : `expires on ${day}, in ${daysLeft} days`;
  return `${name} ${end}; ${REPLACE_AUTHORITY}`;
}

function describeCertificateEvent(event: CertificateEvent): string {
  switch (event.kind) {
    case "certificateEnds":
      if (event.isAuthority) return describeAuthorityEnd(`a CA in ${event.file}`, event);
      return event.daysLeft < 0
        ? `${event.file} expired on ${event.day} and is no longer accepted; create a new certificate with kv_client cert`
        : `${event.file} expires on ${event.day}, in ${event.daysLeft} days; create a new certificate with kv_client cert and replace the file`;
    case "clientCertificateEnds":
      if (event.isAuthority)
        return describeAuthorityEnd(`the CA of the user ${JSON.stringify(event.user)}`, event);
      return `the certificate of the user ${JSON.stringify(event.user)} expires on ${event.day}, in ${event.daysLeft} days; renew it with kv_client cert client`;
    case "certificatesMissing":
      return "this cluster has permissions, so all reads and writes without TLS are denied; restart this server with --certs";
    case "certificatesRenewed":
      return `new certificates in ${event.directory}, valid until ${event.until}`;
    case "certificatesUnfit":
      return `the new certificates cannot be used, and the previous ones remain in use: ${event.message}. Until this is fixed, the server cannot start again`;
    case "callerNotTrusted":
      return `rejected a connection from ${event.address}: ${event.message}`;
    case "accessEnded":
      return `closed a connection with ${event.address}: ${event.message}`;
    case "peerNotTrusted":
      return `cannot connect to the server at ${event.address}: ${event.message}`;
  }
}

function awaitedText(awaited: readonly Awaited[], separator: string): string {
  return awaited
    .map(({ address, reason }) => (reason === undefined ? address : `${address} (${reason})`))
    .join(separator);
}

const THROTTLE_TEXTS: Readonly<Record<ThrottleReason, string>> = {
  cpu: "its requests need more than its share of CPU time",
  memory: "its requests in flight hold as much memory as one connection may",
  queue: "its requests are queued, because it sends more than its share at a time",
  refused: "its requests are rejected with KV_BUSY, or with 503 over HTTP",
};

const SHORTAGE_TEXTS: Readonly<Record<Shortage, string>> = {
  space: "the disk is full: writes are rejected once the reserve is used up, but reads still work",
  files:
    "too many open files (ulimit -n): writes are rejected once the reserve is used up, but reads still work",
};

const SHORTAGE_END_TEXTS: Readonly<Record<Shortage, string>> = {
  space: "disk space is available again",
  files: "files can be opened again",
};

const DISK_NOTES: Readonly<Record<Exclude<FileSystemKind, "plain">, (name: string) => string>> = {
  network: (name) =>
    `the data directory is on a network file system (${name}), which --accept-network-disk allows; never start a second server on it from any machine`,
  ofProgram: (name) =>
    `the data directory is on a user-space file system (${name}); if other machines share it, never start a second server on it`,
  copyOnWrite: (name) =>
    `the data directory is on ${name}, and "chattr +C" could not disable copy-on-write; this server may exit if the disk fills up`,
};

function members(list: readonly RaftMember[]): string {
  return list
    .map(({ server, address, standing }) => `${server}@${address}${STANDING_NOTES[standing]}`)
    .join(", ");
}

const STANDING_NOTES: Readonly<Record<RaftStanding, string>> = {
  [RaftStanding.RAFT_VOTER]: "",
  [RaftStanding.RAFT_LEARNER]: " (learner)",
  [RaftStanding.RAFT_JOINING]: " (joining)",
};

/** The events that are logged as errors or warnings. Other events are informational. */
const SEVERITIES: Partial<Readonly<Record<(ServerEvent | EtcdEvent)["kind"], KvSeverity>>> = {
  callFailed: KvSeverity.KV_ERROR,
  certificatesMissing: KvSeverity.KV_ERROR,
  certificatesUnfit: KvSeverity.KV_ERROR,
  connectionFailed: KvSeverity.KV_ERROR,
  diskHung: KvSeverity.KV_ERROR,
  leaderless: KvSeverity.KV_ERROR,
  lostTail: KvSeverity.KV_ERROR,
  sharedId: KvSeverity.KV_ERROR,
  accessEnded: KvSeverity.KV_WARNING,
  callerNotTrusted: KvSeverity.KV_WARNING,
  certificateEnds: KvSeverity.KV_WARNING,
  clientCertificateEnds: KvSeverity.KV_WARNING,
  etcdProblem: KvSeverity.KV_WARNING,
  excluded: KvSeverity.KV_WARNING,
  holdTooLate: KvSeverity.KV_WARNING,
  httpNameIsLoopback: KvSeverity.KV_WARNING,
  ownNameIsLoopback: KvSeverity.KV_WARNING,
  expectedAt: KvSeverity.KV_WARNING,
  finding: KvSeverity.KV_WARNING,
  fewerConnections: KvSeverity.KV_WARNING,
  limitReached: KvSeverity.KV_WARNING,
  largestHolder: KvSeverity.KV_WARNING,
  memoryNearLimit: KvSeverity.KV_WARNING,
  memoryExhausted: KvSeverity.KV_WARNING,
  heavyClient: KvSeverity.KV_WARNING,
  notReadmitted: KvSeverity.KV_WARNING,
  peerLost: KvSeverity.KV_WARNING,
  peerNotTrusted: KvSeverity.KV_WARNING,
  peersDiffer: KvSeverity.KV_WARNING,
  refused: KvSeverity.KV_WARNING,
  restoreSourceChanged: KvSeverity.KV_WARNING,
  snapshotRefused: KvSeverity.KV_WARNING,
  unusualDisk: KvSeverity.KV_WARNING,
};

export function severityOf(event: ServerEvent | EtcdEvent): KvSeverity {
  if (event.kind === "health") return event.cause === "none" ? KvSeverity.KV_INFO : KvSeverity.KV_WARNING;
  if (event.kind === "shortage") return event.of === null ? KvSeverity.KV_INFO : KvSeverity.KV_ERROR;
  return SEVERITIES[event.kind] ?? KvSeverity.KV_INFO;
}

function describeMemoryLimit({
  bytes,
  source,
  isChange,
}: Extract<PortEvent, { kind: "memoryLimit" }>): string {
  const limit = `${sizeText(bytes)} (${source})`;
  if (!isChange) return `memory limit: ${limit}`;
  return `the memory limit is now ${limit}; only a restart resizes the cache of values and the heap of Node.js, or returns the memory of deleted keys`;
}

function describeLoad(event: Extract<PortEvent, { kind: "heavyClient" } | { resource: unknown }>): string {
  switch (event.kind) {
    case "heavyClient":
      return `throttling ${event.client} to protect other clients: ${THROTTLE_TEXTS[event.reason]}`;
    case "limitReached":
      return `refusing requests at ${limitText(event.resource)}; ${adviceFor(event.resource, event.limitSource)}`;
    case "largestHolder":
      return `largest holder at ${limitText(event.resource)}`;
    case "limitCleared":
      return `no longer refusing requests at ${limitText(event.resource)}`;
    case "memoryNearLimit":
      return `near ${limitText(event.resource)}; ${adviceFor(event.resource)}`;
    case "memoryExhausted":
      return `holding back new work at ${limitText(event.resource)}; ${adviceFor(event.resource)}`;
    case "memoryRecovered":
      return `no longer near ${limitText(event.resource)}`;
  }
}
