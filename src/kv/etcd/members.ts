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
import type { EtcdClient, Manner } from "./client.ts";
import { EtcdEndpoint, type EtcdTls } from "./endpoint.ts";
import { ETCD_CORRUPT, ETCD_FULL, EtcdError, unless } from "./errors.ts";
import { ACCESS_KEY } from "./keys.ts";
import { MEMBER_LIST, MEMBER_STATUS, type Method, TXN } from "./protocol.ts";

/** A member of etcd, and what it has said of itself; undefined: it did not answer. */
export interface SeenMember {
  readonly seat: KvSeat;
  readonly status: StatusResponse__Output | undefined;
}

export interface SeenCluster {
  readonly members: readonly SeenMember[];
  /** Its number among the members; 0: there is none. See KV_LEADER_UNTOLD. */
  readonly leader: number;
  /** Of the member that has come furthest. */
  readonly latest: StatusResponse__Output | undefined;
}

const ANSWER_MS = 500;
/** In place of the id of a leader. */
const UNTOLD = "untold";

/** Who the members of etcd are and how they are doing. They are numbered from 1, in the order of their names. */
export class EtcdMembers {
  private readonly etcd: EtcdClient;
  private readonly tls: EtcdTls;
  private known: readonly Member__Output[] = [];
  /** To members that `--etcd` does not name, by the URLs that they advertise. Only their status is asked for. */
  private readonly others = new Map<string, EtcdEndpoint>();
  /** The ids of the members that have answered at the named endpoints. */
  private readonly met = new Map<EtcdEndpoint, string>();
  private looking: Promise<SeenCluster> | undefined;

  constructor(etcd: EtcdClient, tls: EtcdTls) {
    this.etcd = etcd;
    this.tls = tls;
  }

  /** Asks all members. Calls at the same time share the answers. */
  look(): Promise<SeenCluster> {
    this.looking ??= this.lookNow().finally(() => {
      this.looking = undefined;
    });
    return this.looking;
  }

  close(): void {
    for (const endpoint of this.others.values()) endpoint.close();
  }

  private async lookNow(): Promise<SeenCluster> {
    const { endpoints } = this.etcd;
    const named = await Promise.all(endpoints.map((endpoint) => this.statusOf(endpoint)));
    for (const [at, status] of named.entries())
      if (status !== undefined) this.met.set(endpoints[at]!, status.header!.memberId);
    const leading = endpoints.find(
      (_, at) => named[at] !== undefined && named[at].leader === named[at].header!.memberId,
    );
    // Any other member would hand each write on to this one.
    if (leading !== undefined) this.etcd.prefer(leading);
    const answering = leading ?? endpoints.find((_, at) => named[at] !== undefined);
    const list = answering && (await this.ask(answering, MEMBER_LIST, {}).catch(unlessOfEtcd));
    this.known =
      list?.members
        .sort((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }))
        .slice(0, KV_MEMBERS_MAX) ?? this.known;
    const all = [...named, ...(await Promise.all(this.unnamed().map((endpoint) => this.statusOf(endpoint))))];
    const members = this.known.map((member, at) =>
      seen(
        member,
        at + 1,
        all.find((status) => status?.header?.memberId === member.id),
      ),
    );
    const statuses = members
      .flatMap(({ status }) => status ?? [])
      .sort((a, b) => Number(b.raftIndex) - Number(a.raftIndex));
    const leader = statuses.find((status) => status.leader !== "0")?.leader;
    const number = leader === UNTOLD ? KV_LEADER_UNTOLD : this.known.findIndex(({ id }) => id === leader) + 1;
    return { members, leader: number, latest: statuses[0] };
  }

  private unnamed(): EtcdEndpoint[] {
    const { endpoints, clock } = this.etcd;
    // The token must not go out in plain text where TLS was asked for.
    const scheme = endpoints[0]!.url.replace(/\/\/.*/, "//");
    const urls = this.known
      .filter(({ id }) => ![...this.met.values()].includes(id))
      .flatMap(({ clientUrls }) => clientUrls.find((url) => url.startsWith(scheme)) ?? [])
      .filter((url) => endpoints.every((endpoint) => endpoint.url !== url));
    for (const [url, endpoint] of this.others)
      if (!urls.includes(url) && this.others.delete(url)) endpoint.close();
    for (const url of urls)
      if (!this.others.has(url)) this.others.set(url, new EtcdEndpoint(url, this.tls, clock));
    return [...this.others.values()];
  }

  /** undefined: it does not answer. */
  private async statusOf(endpoint: EtcdEndpoint): Promise<StatusResponse__Output | undefined> {
    try {
      return (
        (await this.ask(endpoint, MEMBER_STATUS, {}).catch(unless("DENIED"))) ??
        (await this.glanceAt(endpoint))
      );
    } catch (error) {
      return unlessOfEtcd(error);
    }
  }

  /** etcd 3.6.0 to 3.6.11 tell their status to root alone. A read shows who answers, and whether anybody leads. */
  private async glanceAt(endpoint: EtcdEndpoint): Promise<StatusResponse__Output> {
    const read = { success: [{ range: { key: ACCESS_KEY, keysOnly: true, serializable: true } }] };
    const led = await this.ask(endpoint, TXN, read, "repeatable").catch(unless("NO_LEADER"));
    const { header } = led ?? (await this.ask(endpoint, TXN, read));
    const leader = led === undefined ? "0" : UNTOLD;
    return { header, version: "", leader, raftIndex: "0", raftAppliedIndex: "0", errors: [] };
  }

  private ask<Request, Response>(
    endpoint: EtcdEndpoint,
    method: Method<Request, Response>,
    request: Request,
    manner: Manner = "local",
  ): Promise<Response> {
    return this.etcd.at(endpoint, manner, ANSWER_MS, (_, envelope) =>
      endpoint.ask(method, request, envelope, ANSWER_MS),
    );
  }
}

function unlessOfEtcd(error: unknown): undefined {
  if (error instanceof EtcdError) return undefined;
  throw error;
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
