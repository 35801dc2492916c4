import { majorityOf } from "../../../../raft/quorum.ts";
import type { OnEvent } from "../../../events/events.ts";
import type { RaftHashesOk } from "../../../gen/raft.ts";
import type { Clock } from "../../../platform/ports.ts";
import { KvServerError } from "../../../platform/server-error.ts";
import type { HeldKeys, NamedMember } from "../../../protocol/held-keys.ts";
import { votersOf } from "../../members/cluster.ts";
import type { Membership } from "../../members/membership.ts";
import { HASH_CHECK_FIRST_MS, HASH_CHECK_MAX_MS } from "../../policy.ts";
import { differenceOf } from "../../state/recent-states.ts";
import type { StateMachine } from "../../state/state-machine.ts";
import type { HashedSpan, RecordSpan } from "../../store/record-check.ts";
import type { Peer } from "../peers/peer.ts";

type AskedPeer = Pick<Peer, "storeHash" | "stateHash" | "recordsHash" | "reachable">;

export interface HashCheckParts {
  readonly machine: Pick<StateMachine, "store" | "states">;
  readonly membership: Pick<Membership, "members" | "peers" | "self">;
  readonly peers: ReadonlyMap<number, AskedPeer>;
  readonly clock: Clock;
  readonly onEvent: OnEvent;
  /** Called when a majority shows that this server's store is damaged. */
  readonly onFailure: (error: KvServerError) => void;
}

/** Maps each voter whose hashes last differed from this server's to whether a majority agreed with this server. */
type Differing = Map<number, boolean>;

/** A kind of data to compare (history, state or records). Its hashes must be equal on all servers at each position. */
interface Subject {
  readonly differing: Differing;
  /** Requests a peer's hashes at position `at`. Resolves with null if it does not respond. */
  ask(peer: AskedPeer, at: number, server: number): Promise<RaftHashesOk | null>;
  /** Describes a mismatch for the operator. */
  difference(at: number, own: readonly number[], theirs: readonly number[]): string;
}

/** The responses of the servers that know the requested position, by server id. */
type Answers = ReadonlyMap<number, RaftHashesOk>;

/**
 * Compares this server with the others (ADR 18): the history of its store and the state that clients would read,
 * soon after the start and then now and then; and the records on its disk, as the `Scrubber` reads them. Where more
 * than half of all voters agree on other hashes, this server is the one that is damaged, and exits. Where there is
 * no such majority nobody can say who is right, and all continue.
 *
 * Its second job: the answers tell how far the others' checkpoints reach (`savedRevision`). Deleted keys are purged
 * only up to there, so purging stands still while nobody is asked.
 */
export class HashCheck {
  private readonly parts: HashCheckParts;
  private pauseMs = HASH_CHECK_FIRST_MS;
  private cancel: () => void = () => {};
  private isStopped = false;
  /** The revision of each other server's last checkpoint. */
  private readonly saved = new Map<number, number>();
  /** A range of records whose hash differed on some server. It is compared again until all agree. */
  private doubted: RecordSpan | undefined;
  private readonly doubters: Differing = new Map();

  private readonly history: Subject = {
    differing: new Map(),
    ask: async (peer, at, server) => {
      const ok = await peer.storeHash(at);
      if (ok !== null) this.saved.set(server, ok.saved);
      return ok && { known: ok.known, at: ok.revision, hashes: [ok.hash] };
    },
    difference: (at, own, theirs) => `at revision ${at} its hash is ${own}, and theirs ${theirs}`,
  };

  private readonly state: Subject = {
    differing: new Map(),
    ask: (peer, at) => peer.stateHash(at),
    difference: (at, own, theirs) => `at entry ${at} ${differenceOf(own, theirs)}`,
  };

  constructor(parts: HashCheckParts) {
    this.parts = parts;
  }

  /** Schedules comparisons: the first after `pauseMs`, and the rest at growing intervals. */
  start(pauseMs: number = HASH_CHECK_FIRST_MS): void {
    this.cancel();
    if (this.isStopped) return;
    this.pauseMs = pauseMs;
    this.cancel = this.parts.clock.after(pauseMs, () => {
      void this.confirm().then(() => this.start(Math.min(2 * this.pauseMs, HASH_CHECK_MAX_MS)));
    });
  }

  stop(): void {
    this.isStopped = true;
    this.cancel();
  }

  /** Whether some voter's data differs from this server's, and that voter is reachable or has not been outvoted. */
  get isInDoubt(): boolean {
    const all = [this.history.differing, this.state.differing, this.doubters];
    return this.others().some((server) =>
      all.some((differing) => differing.has(server) && (!differing.get(server) || this.isReachable(server))),
    );
  }

  /**
   * Compares hashes with the other servers now.
   * @returns false if a responding server's store differs, and no majority agrees with this server
   */
  async confirm(): Promise<boolean> {
    const { store, states } = this.parts.machine;
    const { hashes } = store;
    const historyAt = (revision: number): number[] | undefined => {
      const hash = hashes.at(revision);
      return hash === undefined ? undefined : [hash];
    };
    void this.ask(this.history, 0, this.learners());
    return (
      (await this.compareLatest(this.history, () => hashes.latest, historyAt)) &&
      (await this.compareLatest(
        this.state,
        () => states.latest,
        (index) => states.at(index),
      )) &&
      (await this.compareDoubted())
    );
  }

  /** Resolves with false if no majority could supply its hash of these records now. */
  async compareRecords(span: HashedSpan): Promise<boolean> {
    // Work on a copy, because agreement on these records must not erase a server's mismatch on other records.
    const differing = new Map(this.doubters);
    const answers = await this.judgeRecords(span, differing);
    for (const [server, isOutvoted] of differing) {
      if (!answers.has(server)) continue;
      this.doubted = span;
      this.doubters.set(server, isOutvoted);
    }
    return answers.size + 1 >= this.majority;
  }

  /** The highest revision that every other member has reported as checkpointed. */
  get savedRevision(): number {
    // Include the members whose removal is not committed yet (`peers` has them), because they may remain members.
    return Math.min(...this.parts.membership.peers.map(({ server }) => this.saved.get(server) ?? 0));
  }

  /** The deleted keys that this server cannot purge because of unreachable members, or undefined if there are none. */
  get heldKeys(): HeldKeys | undefined {
    const { reclaimer } = this.parts.machine.store;
    const savedBy = ({ server }: NamedMember): number => this.saved.get(server) ?? 0;
    const members = this.parts.membership.peers.filter(
      (member) => !this.isReachable(member.server) && reclaimer.hasDeletionAfter(savedBy(member)),
    );
    const bytes = members.length === 0 ? 0 : reclaimer.heldBytes(Math.min(...members.map(savedBy)));
    return bytes === 0 ? undefined : { bytes, members };
  }

  private get majority(): number {
    return majorityOf(votersOf(this.parts.membership).length);
  }

  private isReachable(server: number): boolean {
    return this.parts.peers.get(server)?.reachable === true;
  }

  /** Compares the mismatched records again. A server that cannot supply their hash now still counts as differing. */
  private async compareDoubted(): Promise<boolean> {
    const { store } = this.parts.machine;
    const { doubted, doubters } = this;
    if (doubted === undefined || doubters.size === 0) return true;
    const span = await store.checkRecords(doubted.first, doubted.last);
    if (span !== undefined) await this.judgeRecords(span, doubters);
    return (
      !this.isStopped && !this.others().some((one) => doubters.get(one) === false && this.isReachable(one))
    );
  }

  /** Returns the ids of the other voters. */
  private others(): number[] {
    const { membership } = this.parts;
    return votersOf(membership)
      .map(({ server }) => server)
      .filter((server) => server !== membership.self.server);
  }

  private learners(): number[] {
    const voters = this.others();
    return this.parts.membership.peers
      .map(({ server }) => server)
      .filter((server) => !voters.includes(server));
  }

  /** Compares hashes at the latest position that enough servers, including this one, have reached. */
  private async compareLatest(
    subject: Subject,
    ownLatest: () => number | undefined,
    ownAt: (at: number) => readonly number[] | undefined,
  ): Promise<boolean> {
    const latest = await this.ask(subject, 0);
    const positions = [...latest.values()].map(({ at }) => at).sort((a, b) => b - a);
    const reached = positions[Math.min(this.majority, positions.length) - 1];
    const own = ownLatest();
    if (reached === undefined || own === undefined) return true;
    const at = Math.min(reached, own);
    const answers = positions.every((other) => other === at) ? latest : await this.ask(subject, at);
    return this.judge(subject, at, ownAt(at), answers);
  }

  private async judgeRecords(span: HashedSpan, differing: Differing): Promise<Answers> {
    const subject: Subject = {
      differing,
      ask: (peer) => peer.recordsHash(span),
      difference: () => `on its disk the revisions ${span.first} to ${span.last} have other keys or values`,
    };
    const answers = await this.ask(subject, span.last);
    this.judge(subject, span.last, [span.hash], answers);
    return answers;
  }

  private async ask(
    subject: Subject,
    at: number,
    servers: readonly number[] = this.others(),
  ): Promise<Answers> {
    const answers = new Map<number, RaftHashesOk>();
    const askOne = async (server: number): Promise<void> => {
      const peer = this.parts.peers.get(server);
      const answer = peer?.reachable === true ? await subject.ask(peer, at, server) : null;
      if (answer?.known) answers.set(server, answer);
    };
    await Promise.all(servers.map(askOne));
    return answers;
  }

  private judge(subject: Subject, at: number, own: readonly number[] | undefined, answers: Answers): boolean {
    if (this.isStopped || own === undefined) return true;
    const said = [...answers].filter(([, answer]) => answer.at === at);
    const saying = (hashes: readonly number[]): number[] =>
      said
        .filter(([, answer]) => own.every((_, part) => answer.hashes[part] === hashes[part]))
        .map(([server]) => server);
    const agreeing = saying(own);
    for (const server of agreeing) subject.differing.delete(server);
    for (const [server, { hashes }] of said) {
      if (agreeing.includes(server)) continue;
      const servers = saying(hashes);
      const problem = `the store of this server differs from that of ${named(servers)}: ${subject.difference(at, own, hashes)}`;
      if (servers.length >= this.majority) return this.fail(problem);
      if (!subject.differing.has(server))
        this.parts.onEvent({
          kind: "finding",
          message: `${problem}; see "STORE DIFFERS" in docs/operations/troubleshooting.md`,
        });
      subject.differing.set(server, agreeing.length + 1 >= this.majority);
    }
    return agreeing.length === said.length || agreeing.length + 1 >= this.majority;
  }

  private fail(problem: string): false {
    const { server } = this.parts.membership.self;
    const advice = `restart it. If the error recurs, replace it (kv_client member remove ${server}, then member add), but keep its data: the other servers may be wrong if their data was damaged or rolled back to older copies; see "differs from that of" in docs/operations/troubleshooting.md`;
    this.stop();
    this.parts.onFailure(new KvServerError("DAMAGED", `${problem}; ${advice}`));
    return false;
  }
}

function named(servers: readonly number[]): string {
  const ids = servers.toSorted((a, b) => a - b).join(", ");
  return `${servers.length === 1 ? "server" : "servers"} ${ids.replace(/, (?=\d+$)/, " and ")}`;
}
