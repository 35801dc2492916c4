import { majorityOf } from "../../raft/quorum.ts";
import { KvServerError } from "../errors.ts";
import type { RaftStoreHashOk } from "../gen/raft.ts";
import { votersOf } from "../members/cluster.ts";
import type { Membership } from "../members/membership.ts";
import type { Clock } from "../ports.ts";
import type { RecentHashes } from "../store/recent-hashes.ts";
import type { Peer } from "./peer.ts";

/** A damaged server may be restarted at once, and must not serve for long. */
const FIRST_MS = 100;
const LONGEST_MS = 10_000;

export interface SecondOpinionParts {
  readonly hashes: RecentHashes;
  readonly membership: Pick<Membership, "members" | "peers" | "self">;
  readonly peers: ReadonlyMap<number, Pick<Peer, "storeHash" | "reachable">>;
  readonly clock: Clock;
  /** The store of this server is not what it should be. */
  readonly onFailure: (error: KvServerError) => void;
}

/**
 * Compares this server's store with those of the others, soon after the start and then now and then. Equal
 * revisions have equal hashes (`idl/store.x`). Where more than half of all voters agree on another hash, this
 * server is the one that is damaged, and ends. Where there is no such majority nobody can say who is right,
 * and all go on.
 */
export class SecondOpinion {
  private readonly parts: SecondOpinionParts;
  private pauseMs = FIRST_MS;
  private cancel: () => void = () => {};
  private isStopped = false;
  /** The revision of each other server's last checkpoint. */
  private readonly saved = new Map<number, number>();

  constructor(parts: SecondOpinionParts) {
    this.parts = parts;
  }

  start(): void {
    this.cancel = this.parts.clock.after(this.pauseMs, () => {
      this.pauseMs = Math.min(2 * this.pauseMs, LONGEST_MS);
      void this.confirm().then(() => {
        if (!this.isStopped) this.start();
      });
    });
  }

  stop(): void {
    this.isStopped = true;
    this.cancel();
  }

  /**
   * Looks at the others' hashes now.
   * @returns false when a server that answers has another store, and no majority says that this one is right
   */
  async confirm(): Promise<boolean> {
    const { hashes, membership } = this.parts;
    const voters = votersOf(membership);
    const needed = majorityOf(voters.length);
    const others = voters.map(({ server }) => server).filter((server) => server !== membership.self.server);
    const latest = await this.ask(others, 0);
    void this.ask(this.learners(), 0);
    const revisions = [...latest.values()].map(({ revision }) => revision).sort((a, b) => b - a);
    // The revision that enough servers, including this one, have reached.
    const reached = revisions[Math.min(needed, revisions.length) - 1];
    const own = hashes.latest;
    if (reached === undefined || own === undefined) return true;
    const revision = Math.min(reached, own);
    const isThere = revisions.every((other) => other === revision);
    return this.judge(revision, isThere ? latest : await this.ask(others, revision), needed);
  }

  /** Every other member has said that all changes up to here are in a checkpoint of its own. */
  get savedRevision(): number {
    // A member whose removal is not yet committed may remain a member.
    return Math.min(...this.parts.membership.peers.map(({ server }) => this.saved.get(server) ?? 0));
  }

  private learners(): number[] {
    const { membership } = this.parts;
    const voters = votersOf(membership);
    return membership.peers.filter((member) => !voters.includes(member)).map(({ server }) => server);
  }

  private async ask(
    servers: readonly number[],
    revision: number,
  ): Promise<ReadonlyMap<number, RaftStoreHashOk>> {
    const answers = new Map<number, RaftStoreHashOk>();
    const askOne = async (server: number): Promise<void> => {
      const peer = this.parts.peers.get(server);
      const answer = peer?.reachable === true ? await peer.storeHash(revision) : null;
      if (answer !== null) this.saved.set(server, answer.saved);
      if (answer?.known) answers.set(server, answer);
    };
    await Promise.all(servers.map(askOne));
    return answers;
  }

  private judge(revision: number, answers: ReadonlyMap<number, RaftStoreHashOk>, needed: number): boolean {
    const own = this.parts.hashes.at(revision);
    if (this.isStopped || own === undefined) return true;
    const byHash = new Map<number, number[]>();
    for (const [server, answer] of answers) {
      if (answer.revision === revision) byHash.set(answer.hash, [...(byHash.get(answer.hash) ?? []), server]);
    }
    const agreeing = byHash.get(own) ?? [];
    byHash.delete(own);
    const majority = [...byHash].find(([, servers]) => servers.length >= needed);
    if (majority === undefined) return byHash.size === 0 || agreeing.length + 1 >= needed;
    this.stop();
    this.parts.onFailure(this.damaged(revision, own, ...majority));
    return false;
  }

  private damaged(revision: number, own: number, hash: number, servers: readonly number[]): KvServerError {
    const { server } = this.parts.membership.self;
    const names = [...servers].sort((a, b) => a - b).join(", ");
    const others = `${servers.length === 1 ? "server" : "servers"} ${names.replace(/, (?=\d+$)/, " and ")}`;
    const problem = `the store of this server differs from that of ${others}: at revision ${revision} its hash is ${own}, and theirs ${hash}`;
    const advice = `start it again, and if it says the same then, replace it (kv_client member remove ${server}, then member add), but keep its data if the others were put back to older copies: then the others have lost writes that were acknowledged; see "differs from that of" in docs/operations.md`;
    return new KvServerError("DAMAGED", `${problem}; ${advice}`);
  }
}
