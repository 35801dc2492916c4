import { type RaftCluster, type RaftMember, RaftV1Client } from "../../gen/raft.ts";
import type { Clock, Link, Network } from "../../platform/ports.ts";
import { admitToCluster } from "./admission.ts";
import { agreeOnMembers } from "./agreement.ts";
import { Formation, type FormationOptions, type OnWaiting } from "./formation.ts";
import { findOwnSeat, type Seeking } from "./own-seat.ts";

/** What `--peers` says: where the other servers are. */
export interface PeerList {
  readonly addresses: readonly string[];
  /** By address; empty where ids are not named. */
  readonly ids: ReadonlyMap<string, number>;
}

/** How a server finds its cluster, if the data directory does not say it. */
export type Approach =
  /** It forms one with these. */
  | { readonly kind: "form"; readonly peers: PeerList }
  /** It forms one with these, or takes the seat that theirs has for its address. */
  | ({ readonly kind: "seek"; readonly peers: PeerList } & Seeking)
  /** It was added to the cluster of these, or has moved; `clusterId` 0: it was in none before. */
  | {
      readonly kind: "join";
      readonly members: readonly string[];
      readonly clusterId: number;
      /** The stored member list, which is used if none of `members` responds. Default: keep asking. */
      readonly fallback?: RaftCluster;
    };

export interface ClusterSearchOptions {
  readonly self: RaftMember;
  /** See `Identity.beganWith`. */
  readonly beganWith?: string | undefined;
  readonly approach: Approach;
  readonly network: Network;
  readonly clock: Clock;
  readonly onWaiting: OnWaiting;
  readonly onExcluded?: FormationOptions["onExcluded"];
}

/** Between two rounds of questions to servers that do not answer yet. */
const RETRY_MS = 100;
const HELLO_TIMEOUT_MS = 2_000;
const FALLBACK_AFTER_MS = 5_000;

/** Finds out to which cluster a server belongs, by asking others where that is needed. */
export class ClusterSearch {
  private readonly options: ClusterSearchOptions;
  private formation: Formation | null = null;

  constructor(options: ClusterSearchOptions) {
    this.options = options;
  }

  stop(): void {
    this.formation?.stop();
  }

  /**
   * @returns the cluster; null when it was stopped before there was one
   * @throws KvServerError `DISAGREEMENT`
   */
  async run(): Promise<RaftCluster | null> {
    const { self, beganWith, approach, network, clock, onWaiting, onExcluded } = this.options;
    const { addresses: peerAddresses, ids: peerIds } =
      approach.kind === "join" ? { addresses: approach.members, ids: new Map() } : approach.peers;
    const links = new Map<string, Link>();
    for (const address of peerAddresses) {
      links.set(address, network.link(address, { onConnect() {}, onDisconnect() {} }));
    }
    const startedMs = clock.nowMs();
    this.formation = new Formation(
      { self, peerAddresses, peerIds, beganWith },
      {
        clock,
        ask: (address, args) =>
          new RaftV1Client(links.get(address)!).hello(args, { timeoutMs: HELLO_TIMEOUT_MS }),
        retryMs: RETRY_MS,
        onWaiting,
        onExcluded,
        decide(newcomer, answers) {
          if (approach.kind === "seek") return findOwnSeat(newcomer, answers, approach);
          if (approach.kind === "form") return agreeOnMembers(newcomer, answers);
          const agreement = admitToCluster(newcomer, answers, approach.clusterId);
          const isUnanswered = agreement.kind === "waiting" && clock.nowMs() - startedMs >= FALLBACK_AFTER_MS;
          return isUnanswered && approach.fallback
            ? { kind: "agreed", cluster: approach.fallback }
            : agreement;
        },
      },
    );
    try {
      return await this.formation.run();
    } finally {
      for (const link of links.values()) link.close();
    }
  }
}
