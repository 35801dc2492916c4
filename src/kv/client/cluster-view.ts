import { KV_ALARM_SNAPSHOT, type KvSeat } from "../gen/kv.ts";
import type { KvServerReport } from "./results.ts";

/** A server that answers. */
export type UpReport = Extract<KvServerReport, { up: true }>;

/** One member of a cluster, and what it says of itself. */
export interface MemberView {
  /** undefined: the cluster does not say who its members are, and this server has not said it either. */
  readonly seat: KvSeat | undefined;
  readonly report: KvServerReport;
}

/** Asks servers for their state, see `KvClient.status`. */
export type AskServers = (addresses: readonly string[]) => Promise<readonly KvServerReport[]>;

/**
 * All members of a cluster, also those that nobody has named.
 *
 * @param named  what the servers say whose addresses are known
 * @param seats  who takes part, as one of them says; none where nobody can say it
 */
export async function viewOf(
  named: readonly KvServerReport[],
  seats: readonly KvSeat[],
  ask: AskServers,
): Promise<readonly MemberView[]> {
  if (seats.length === 0) return named.map((report) => ({ seat: undefined, report }));
  const known = (seat: KvSeat): KvServerReport | undefined =>
    named.find((report) => report.up && report.header.server === seat.server) ??
    named.find((report) => !report.up && report.address === seat.address);
  const unknown = seats.filter((seat) => known(seat) === undefined).map(({ address }) => address);
  const asked = unknown.length === 0 ? [] : await ask(unknown);
  const members = seats.map((seat) => ({
    seat,
    report: known(seat) ?? asked.find(({ address }) => address === seat.address)!,
  }));
  // A server that answers at a named address, and is no member, belongs to another cluster.
  const strangers = named.filter(
    (report) => report.up && members.every((member) => member.report !== report),
  );
  return [...members, ...strangers.map((report) => ({ seat: undefined, report }))];
}

/** Its server belongs to no cluster yet. */
export function isUnformed({ header }: UpReport): boolean {
  return header.cluster === 0 && header.server !== 0;
}

/** Its server stands in front of etcd; the members that it names are etcd's, and do not speak ONC RPC. */
export function isGateway({ header }: UpReport): boolean {
  return header.server === 0;
}

/** Of two servers at the same revision. While a snapshot is taken in, the number of keys says nothing. */
export function haveOtherData(report: UpReport, { status: other }: UpReport): boolean {
  const { alarms, storeHash, keys } = report.status;
  const isCounted = !isGateway(report) && ((alarms | other.alarms) & KV_ALARM_SNAPSHOT) === 0;
  return storeHash !== other.storeHash || (isCounted && keys !== other.keys);
}
