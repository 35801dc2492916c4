import { isGateway, type ServerReport, type UpReport } from "../../client/admin/server-report.ts";
import {
  KV_ALARM_AUTHORITY,
  KV_ALARM_CERTIFICATE,
  KV_ALARM_DIFFERS,
  KV_ALARM_DISK_HUNG,
  KV_ALARM_SNAPSHOT,
  KV_ALARM_STALLED,
  type KvSeat,
} from "../../gen/kv.ts";

/** One member of a cluster, and the report of the server at its address. */
export interface MemberView {
  /** The server's entry in the member list, or undefined if the list is unknown or does not include it. */
  readonly seat: KvSeat | undefined;
  readonly report: ServerReport;
}

export interface MemberList {
  readonly cluster: number;
  readonly seats: readonly KvSeat[];
}

/**
 * Returns a view of every member, including those that the user has not named, followed by the named servers that
 * are not members.
 *
 * @param named  the reports of the servers that the user has named
 * @param ask  fetches the report of another server
 */
export async function viewOf(
  named: readonly ServerReport[],
  { cluster, seats }: MemberList,
  ask: (address: string) => Promise<ServerReport>,
): Promise<readonly MemberView[]> {
  if (seats.length === 0) return named.map((report) => ({ seat: undefined, report }));
  // Match a report to a member by both server id and cluster id. An empty server, or a server of another cluster, can
  // have the same server id.
  const isSeated = (report: ServerReport, { server }: KvSeat): boolean =>
    report.up && report.header.server === server && clusterOf(report) === cluster;
  const unseated = named.filter((report) => !seats.some((seat) => isSeated(report, seat)));
  const members = await Promise.all(
    seats.map(async (seat) => {
      const known =
        named.find((report) => isSeated(report, seat)) ??
        unseated.find((report) => ownAddressOf(report) === seat.address);
      return { seat, report: known ?? (await ask(seat.address)) };
    }),
  );
  const strangers = unseated.filter(
    (report) => report.up && members.every((member) => member.report !== report),
  );
  return [...members, ...strangers.map((report) => ({ seat: undefined, report }))];
}

/** The address that a server advertises, which can differ from the address at which the user has reached it. */
function ownAddressOf(report: ServerReport): string {
  if (!report.up) return report.address;
  return (
    report.status.members.find(({ server }) => server === report.header.server)?.address ?? report.address
  );
}

/** The cluster whose data a server holds, even if it is not an active member now; 0 for none, or if it is not known. */
export function clusterOf({ header, storage }: UpReport): number {
  return header.cluster || (storage?.cluster ?? 0);
}

/** The cluster that most of the servers belong to; the first server decides a tie. Returns 0 if there is none. */
export function mainCluster(reports: readonly UpReport[]): number {
  const clusters = reports.map(clusterOf).filter((cluster) => cluster !== 0);
  const count = (cluster: number): number => clusters.filter((other) => other === cluster).length;
  return clusters.toSorted((a, b) => count(b) - count(a))[0] ?? 0;
}

/** Orders servers by their logs, newest first, as an election does (Raft §5.4.1). An unknown term sorts last. */
export function byNewestLog(a: UpReport, b: UpReport): number {
  const termOf = ({ storage }: UpReport): number => storage?.lastTerm ?? 0;
  const isSuspect = ({ status }: UpReport): number =>
    Math.sign(status.alarms & (KV_ALARM_DISK_HUNG | KV_ALARM_DIFFERS));
  return termOf(b) - termOf(a) || lastIndexOf(b) - lastIndexOf(a) || isSuspect(a) - isSuspect(b);
}

function lastIndexOf({ storage, status }: UpReport): number {
  return storage?.lastIndex ?? status.lastIndex;
}

/** Whether the server is not an active member of any cluster: it waits to form one, to join or to return. */
export function isUnformed(report: UpReport): boolean {
  return report.header.cluster === 0 && !isGateway(report);
}

/** Returns the server's memory without mapped files, which `status.memoryBytes` includes, or undefined if it is not known. */
export function ownMemoryOf({ resources }: UpReport): number | undefined {
  return resources?.find(({ name }) => name === "memory")?.used;
}

/** Returns the server's alarms, without the general alarms that accompany more specific ones. */
export function alarmsOf({ status }: UpReport): number {
  const { alarms } = status;
  const implied =
    (alarms & KV_ALARM_DISK_HUNG ? KV_ALARM_STALLED : 0) |
    (alarms & KV_ALARM_AUTHORITY ? KV_ALARM_CERTIFICATE : 0);
  return alarms & ~implied;
}

/** Whether two servers at the same revision have different data. Key counts are ignored during a snapshot transfer. */
export function haveOtherData(report: UpReport, { status: other }: UpReport): boolean {
  const { alarms, storeHash, keys } = report.status;
  const isCounted = !isGateway(report) && ((alarms | other.alarms) & KV_ALARM_SNAPSHOT) === 0;
  return storeHash !== other.storeHash || (isCounted && keys !== other.keys);
}

/** Whether any of the servers knows a leader. If none does, they may all lack the latest changes. */
export function hasLeader(views: readonly MemberView[]): boolean {
  return views.some(({ report }) => report.up && report.status.leader !== 0);
}
