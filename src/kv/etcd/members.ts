import type { Member__Output, StatusResponse__Output } from "../gen/etcd.ts";
import {
  KV_ALARM_DIFFERS,
  KV_ALARM_FAULT,
  KV_ALARM_QUOTA_FULL,
  KV_LEADER_UNTOLD,
  KV_MEMBERS_MAX,
  type KvSeat,
  KvStanding,
} from "../gen/kv.ts";
import type { EtcdClient } from "./client.ts";
import { type EtcdEndpoint, type MemberReport, UNKNOWN_LEADER } from "./endpoint.ts";
import { ETCD_CORRUPT, ETCD_FULL } from "./errors.ts";
import type { MemberVersion } from "./version-check.ts";

/** An etcd member and its reported status, which is undefined if the member did not respond. */
export interface SeenMember {
  readonly seat: KvSeat;
  readonly status: StatusResponse__Output | undefined;
}

export interface SeenCluster {
  readonly members: readonly SeenMember[];
  /** The leader's member number, 0 if there is no leader, or KV_LEADER_UNTOLD if its identity is hidden. */
  readonly leader: number;
  /** The status of the member with the highest Raft index. */
  readonly latest: StatusResponse__Output | undefined;
  /** The distinct versions of the members that responded. */
  readonly versions: readonly string[];
  /** Each member that responded, even if the member list is hidden. */
  readonly memberVersions: readonly MemberVersion[];
  /** The URLs at which another cluster responded. */
  readonly strays: readonly string[];
}

/** Tracks etcd's members and their status. Members are numbered from 1, in the order of their names. */
export class EtcdMembers {
  private readonly etcd: EtcdClient;
  private known: readonly Member__Output[] = [];
  /**
   * Endpoints for the members that `--etcd` does not list, by advertised URL. They are only probed for their status.
   */
  private readonly others = new Map<string, EtcdEndpoint>();
  /** The id of the member that last responded at each configured endpoint. */
  private readonly memberIds = new Map<EtcdEndpoint, string>();
  private looking: Promise<SeenCluster> | undefined;

  constructor(etcd: EtcdClient) {
    this.etcd = etcd;
  }

  /** Probes all members. Concurrent calls share the result. */
  look(): Promise<SeenCluster> {
    this.looking ??= this.lookNow(true).finally(() => {
      this.looking = undefined;
    });
    return this.looking;
  }

  close(): void {
    for (const endpoint of this.others.values()) endpoint.close();
  }

  /** @param mayRepeat  whether to look again if the member list reveals members that were not probed */
  private async lookNow(mayRepeat: boolean): Promise<SeenCluster> {
    const unlisted = this.unnamed();
    const { reports, strays } = await this.etcd.pin.survey(unlisted);
    const named = [...reports].filter(([endpoint]) => !unlisted.includes(endpoint));
    for (const [endpoint, { status }] of named) this.memberIds.set(endpoint, status.header!.memberId);
    // Among the members that claim to lead, take the highest term. A deposed leader may not have noticed the election
    // yet.
    const [leading] = named
      .filter(([, { status }]) => status.leader === status.header!.memberId)
      .sort(([, a], [, b]) => Number(b.status.header!.raftTerm) - Number(a.status.header!.raftTerm));
    // Prefer the leader, because any other member would forward each write to it.
    if (leading !== undefined) this.etcd.prefer(leading[0]);
    const listing = [...(leading === undefined ? [] : [leading]), ...named].filter(
      ([, { members }]) => members !== undefined,
    );
    const source = listing.find(([{ isProxy }]) => !isProxy) ?? listing[0];
    const list = source && membersAt(...source);
    this.known = [...(list ?? this.known)]
      .sort((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }))
      .slice(0, KV_MEMBERS_MAX);
    if (mayRepeat && this.unnamed().some((endpoint) => !unlisted.includes(endpoint)))
      return this.lookNow(false);
    const all = [...reports.values()].map(({ status }) => status);
    const members = this.known.map((member, at) =>
      seen(
        member,
        at + 1,
        all.find((status) => status.header?.memberId === member.id),
      ),
    );
    const statuses = members
      .flatMap(({ status }) => status ?? [])
      .sort((a, b) => Number(b.raftIndex) - Number(a.raftIndex));
    // Requests go only to the configured endpoints, so a leader that none of them follows cannot serve the gateway.
    const reachesLeader = named.some(([, { cluster }]) => cluster.hasLeader);
    const leader = reachesLeader ? statuses.find((status) => status.leader !== "0")?.leader : undefined;
    const isLeaderHidden = leader === UNKNOWN_LEADER || (leader !== undefined && source?.[0].isProxy);
    const number = isLeaderHidden ? KV_LEADER_UNTOLD : this.known.findIndex(({ id }) => id === leader) + 1;
    const versions = [...new Set(all.map(({ version }) => version))]
      .filter((version) => version !== "")
      .sort();
    return {
      members,
      leader: number,
      latest: statuses[0],
      versions,
      memberVersions: this.versionsIn(reports),
      strays: strays.map(({ url }) => url).sort(),
    };
  }

  private versionsIn(reports: ReadonlyMap<EtcdEndpoint, MemberReport>): MemberVersion[] {
    const byId = new Map<string, MemberVersion>();
    for (const [endpoint, { status }] of reports) {
      const { memberId } = status.header!;
      const known = this.known.find(({ id }) => id === memberId);
      const url = known?.clientUrls[0] ?? endpoint.url;
      byId.set(memberId, { member: `${known?.name ?? ""} at ${url}`.trim(), version: status.version });
    }
    return [...byId.values()].sort((a, b) => a.member.localeCompare(b.member, "en", { numeric: true }));
  }

  private unnamed(): EtcdEndpoint[] {
    const { endpoints } = this.etcd;
    // Use only member URLs with the configured scheme, so that the auth token is never sent in plain text if TLS is
    // configured.
    const scheme = endpoints[0]!.url.replace(/\/\/.*/, "//");
    const urls = this.known
      .filter(({ id }) => ![...this.memberIds.values()].includes(id))
      .flatMap(({ clientUrls }) => clientUrls.find((url) => url.startsWith(scheme)) ?? [])
      .filter((url) => endpoints.every((endpoint) => endpoint.url !== url));
    for (const [url, endpoint] of this.others)
      if (!urls.includes(url) && this.others.delete(url)) endpoint.close();
    for (const url of urls) if (!this.others.has(url)) this.others.set(url, this.etcd.unlistedEndpoint(url));
    return [...this.others.values()];
  }
}

/** A gRPC proxy hides the member list, so it stands in for the member that responded through it. */
function membersAt(
  { isProxy, url }: EtcdEndpoint,
  { members, status }: MemberReport,
): MemberReport["members"] {
  if (!isProxy) return members;
  return [{ id: status.header!.memberId, name: "", clientUrls: [url], peerUrls: [], isLearner: false }];
}

function seen(
  { clientUrls, peerUrls, isLearner }: Member__Output,
  server: number,
  status: StatusResponse__Output | undefined,
): SeenMember {
  const standing = isLearner ? KvStanding.KV_LEARNER : KvStanding.KV_VOTER;
  const address = clientUrls[0] ?? peerUrls[0] ?? "";
  return {
    seat: {
      server,
      address,
      standing,
      reachable: status !== undefined,
      matchIndex: Number(status?.raftIndex ?? 0),
    },
    status,
  };
}

/** etcd's alarms, as a gateway reports them. */
export function alarmsOf({ members }: SeenCluster): { readonly alarm: number; readonly message: string }[] {
  const said = members
    .flatMap(({ status }) => status?.errors ?? [])
    .filter((error) => !/no leader/.test(error));
  return [...new Set(said)].sort().map((error) => {
    if (error.includes("NOSPACE")) return { alarm: KV_ALARM_QUOTA_FULL, message: ETCD_FULL };
    if (error.includes("CORRUPT")) return { alarm: KV_ALARM_DIFFERS, message: ETCD_CORRUPT };
    return { alarm: KV_ALARM_FAULT, message: `etcd reports: ${error}` };
  });
}
