import type { Member__Output, Nothing, StatusResponse__Output } from "../gen/etcd.ts";
import { KV_MEMBERS_MAX, type KvSeat, KvStanding } from "../gen/kv.ts";
import type { EtcdClient } from "./client.ts";
import { EtcdEndpoint, type EtcdTls } from "./endpoint.ts";
import { EtcdError } from "./errors.ts";
import { MEMBER_LIST, MEMBER_STATUS, type Method } from "./protocol.ts";

/** A member of etcd, and what it has said of itself; undefined: it did not answer. */
export interface SeenMember {
  readonly seat: KvSeat;
  readonly status: StatusResponse__Output | undefined;
}

export interface SeenCluster {
  readonly members: readonly SeenMember[];
  /** Its number among the members; 0: none is known. */
  readonly leader: number;
  /** Of the member that has come furthest. */
  readonly latest: StatusResponse__Output | undefined;
}

const ANSWER_MS = 500;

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
    const named = await Promise.all(endpoints.map((endpoint) => this.ask(endpoint, MEMBER_STATUS)));
    for (const [at, status] of named.entries())
      if (status !== undefined) this.met.set(endpoints[at]!, status.header!.memberId);
    const leading = endpoints.find(
      (_, at) => named[at] !== undefined && named[at].leader === named[at].header!.memberId,
    );
    // Any other member would hand each write on to this one.
    if (leading !== undefined) this.etcd.prefer(leading);
    const answering = leading ?? endpoints.find((_, at) => named[at] !== undefined);
    const list = answering && (await this.ask(answering, MEMBER_LIST));
    this.known =
      list?.members
        .sort((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }))
        .slice(0, KV_MEMBERS_MAX) ?? this.known;
    const all = [
      ...named,
      ...(await Promise.all(this.unnamed().map((endpoint) => this.ask(endpoint, MEMBER_STATUS)))),
    ];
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
    return { members, leader: this.known.findIndex(({ id }) => id === leader) + 1, latest: statuses[0] };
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

  private async ask<Response>(
    endpoint: EtcdEndpoint,
    method: Method<Nothing, Response>,
  ): Promise<Response | undefined> {
    try {
      return await this.etcd.at(endpoint, "local", ANSWER_MS, (_, envelope) =>
        endpoint.ask(method, {}, envelope, ANSWER_MS),
      );
    } catch (error) {
      if (error instanceof EtcdError) return undefined;
      throw error;
    }
  }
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

export function isFull({ latest }: SeenCluster): boolean {
  return latest?.errors.some((error) => error.includes("NOSPACE")) === true;
}
