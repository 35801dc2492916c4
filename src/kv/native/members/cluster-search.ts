import { type RaftCommittedConfiguration, type RaftServer, RaftV1Client } from "../../gen/raft.ts";
import type { Clock, Link, Network } from "../../platform/ports.ts";
import { HELLO_RETRY_MS, HELLO_TIMEOUT_MS } from "../policy.ts";
import { admitToCluster } from "./admission.ts";
import { agreeOnMembers } from "./agreement.ts";
import { Formation, type FormationOptions, type OnWaiting } from "./formation.ts";
import { findOwnMember, type Seeking } from "./own-member.ts";
import { withRestoreAdvice } from "./restore-advice.ts";

/** The other servers, as listed in `--peers`. */
export interface PeerList {
  readonly addresses: readonly string[];
  /** The server ids by address. Empty if `--peers` includes no ids. */
  readonly ids: ReadonlyMap<string, number>;
}

/** How a server finds its cluster, if the data directory does not determine it. */
export type Approach =
  /** Form a new cluster with `peers`. */
  | { readonly kind: "form"; readonly peers: PeerList }
  /** Form a new cluster with `peers`, or join their existing cluster as the member that has this server's address. */
  | ({ readonly kind: "seek"; readonly peers: PeerList } & Seeking)
  /** Join the cluster of `members`, after being added or moved. `clusterId` is 0 if the server is new. */
  | {
      readonly kind: "join";
      readonly members: readonly string[];
      readonly clusterId: number;
      /** The stored member list, which is used if none of `members` responds. Default: keep asking. */
      readonly fallback?: RaftCommittedConfiguration;
    };

export interface ClusterSearchOptions {
  readonly self: RaftServer;
  /** See `Newcomer.dataDir`. */
  readonly dataDir: string;
  /** See `DirectoryIdentity.beganWith`. */
  readonly beganWith?: string | undefined;
  readonly approach: Approach;
  readonly network: Network;
  readonly clock: Clock;
  readonly onWaiting: OnWaiting;
  readonly onExcluded?: FormationOptions["onExcluded"];
}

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
   * @returns the cluster, or null if `stop` was called before it was found
   * @throws KvServerError `DISAGREEMENT`
   */
  async run(): Promise<RaftCommittedConfiguration | null> {
    const { self, dataDir, beganWith, approach, network, clock, onWaiting, onExcluded } = this.options;
    const { addresses: peerAddresses, ids: peerIds } =
      approach.kind === "join" ? { addresses: approach.members, ids: new Map() } : approach.peers;
    const links = new Map<string, Link>();
    for (const address of peerAddresses) {
      links.set(address, network.link(address, { onConnect() {}, onDisconnect() {} }));
    }
    const startedMs = clock.nowMs();
    this.formation = new Formation(
      { self, dataDir, peerAddresses, peerIds, beganWith },
      {
        clock,
        ask: (address, args) =>
          new RaftV1Client(links.get(address)!).hello(args, { timeoutMs: HELLO_TIMEOUT_MS }),
        retryMs: HELLO_RETRY_MS,
        onWaiting,
        onExcluded,
        decide(newcomer, answers) {
          if (approach.kind === "seek") {
            const member = findOwnMember(newcomer, answers, approach);
            return approach.formerCluster === 0 ? withRestoreAdvice(member, newcomer, answers) : member;
          }
          if (approach.kind === "form")
            return withRestoreAdvice(agreeOnMembers(newcomer, answers), newcomer, answers);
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
