import { type RaftConfiguration, RaftStanding, raftConfigurationCodec } from "../../../src/kv/gen/raft.ts";
import { votersOf } from "../../../src/kv/native/members/cluster.ts";
import {
  type Entry,
  EntryKind,
  type LogIndex,
  type PersistBatch,
  type Raft,
  type Role,
  type ServerId,
  type Term,
} from "../../../src/raft/index.ts";
import { decodeXdr } from "../../../src/xdr/index.ts";
import type { Sightings } from "./sightings.ts";
import type { Violations } from "./violations.ts";

/** A configuration, and the entry that made it. */
export interface Change extends RaftConfiguration {
  /** 0: the cluster began with it. */
  readonly index: LogIndex;
  readonly term: Term;
  readonly voters: readonly ServerId[];
}

/** What is asked of whoever knows which entries are committed: the term of each, undefined where none is. */
type CommittedTermAt = (index: LogIndex) => Term | undefined;

/**
 * Knows every configuration that was ever in a log, and which of them each log holds, whatever the servers make of that. So
 * it can hold them to the rules by which members change one at a time (dissertation §4; checklist 21 to 25):
 *
 *  - the latest configuration in a server's log is in force there, committed or not, until it is cut off; one that is not in
 *    the log was heard of, and is committed
 *  - a change is proposed when the one before it is committed, and so is an entry of the leader's own term; the voters then
 *    differ by one, and a new server has an id that no other ever had
 *  - who votes has shown its data directory, and has got something of the log before; another directory may take its place
 *    only as one that does not vote
 *  - who has no vote neither stands for election nor comes to lead
 */
export class ConfigurationWitness {
  private readonly violations: Violations;
  private readonly sightings: Sightings;
  private readonly committedTermAt: CommittedTermAt;
  private readonly hasLog: (server: ServerId) => boolean;
  /** All that were ever proposed, as they were seen first. */
  private readonly changes: Change[] = [];
  private readonly committed: [Change, ...Change[]];
  /** What each log holds, ascending. */
  private readonly logs = new Map<ServerId, Change[]>();
  private readonly roles = new Map<ServerId, Role>();

  /** @param hasLog  whether there is anything on the disk of a server */
  constructor(
    founders: readonly ServerId[],
    committedTermAt: CommittedTermAt,
    hasLog: (server: ServerId) => boolean,
    violations: Violations,
    sightings: Sightings,
  ) {
    const members = founders.map((server) => ({
      server,
      incarnation: 0,
      address: "",
      standing: RaftStanding.RAFT_VOTER,
    }));
    this.committed = [{ index: 0, term: 0, members, lastServer: founders.length, voters: founders }];
    this.committedTermAt = committedTermAt;
    this.hasLog = hasLog;
    this.violations = violations;
    this.sightings = sightings;
  }

  /** The latest that is committed. */
  get latest(): Change {
    return this.committed[this.committed.length - 1]!;
  }

  /** The committed one that the entry at `index` has made, if there is any. */
  at(index: LogIndex): Change | undefined {
    return this.committed.find((change) => change.index === index);
  }

  /** The latest that is committed, and those that may yet be, by the logs of servers that count. */
  possible(counts: (server: ServerId) => boolean): Change[] {
    const { latest } = this;
    const found = [latest];
    for (const [server, log] of this.logs) {
      const last = log.at(-1);
      if (last !== undefined && last.index > latest.index && counts(server) && !found.includes(last))
        found.push(last);
    }
    return found;
  }

  /** A process starts with these terms in its log. */
  started(server: ServerId, terms: readonly (Term | undefined)[]): void {
    this.logs.set(
      server,
      this.changes.filter(({ index, term }) => terms[index] === term).sort((a, b) => a.index - b.index),
    );
    this.roles.set(server, "follower");
  }

  /** Returns the changes in a batch that no log had before, for `acted`. */
  wrote(server: ServerId, { restart, entries: run }: PersistBatch): Change[] {
    const entries = [...run];
    const log = this.logs.get(server)!;
    if (restart !== null) log.length = 0;
    const first = entries[0];
    while (first !== undefined && log.length > 0 && log.at(-1)!.index >= first.index) {
      log.pop();
      this.sightings.saw("a change of the members is truncated by another leader");
    }
    return entries
      .filter(({ kind }) => kind === EntryKind.CONFIGURATION)
      .flatMap((entry) => this.add(log, entry));
  }

  /** More is committed than before. */
  commits(): void {
    for (const change of this.changes) {
      if (change.index > this.latest.index && this.committedTermAt(change.index) === change.term)
        this.committed.push(change);
    }
  }

  /** Looks at a server when all that its last step has written and committed is known. */
  acted(server: ServerId, raft: Raft, proposed: readonly Change[]): void {
    for (const change of proposed) this.checkProposal(server, change);
    this.checkForce(server, raft);
    this.checkRole(server, raft);
  }

  /** Returns it when it is new. */
  private add(log: Change[], { index, term, data }: Entry): Change[] {
    const known = this.changes.find((change) => change.index === index && change.term === term);
    if (known !== undefined) {
      log.push(known);
      return [];
    }
    const configuration = decodeXdr(raftConfigurationCodec, data);
    const voters = votersOf(configuration).map((member) => member.server);
    const change = { index, term, ...configuration, voters };
    this.changes.push(change);
    log.push(change);
    return [change];
  }

  private checkProposal(server: ServerId, change: Change): void {
    const { index, term } = change;
    const complain = (text: string): void =>
      this.violations.add(`server ${server} changes the members with entry ${index}/${term}, ${text}`);
    const log = this.logs.get(server)!;
    const before = this.later(log[log.indexOf(change) - 1], this.committedBefore(index - 1));
    if (!this.committed.includes(before)) complain(`and ${before.index}/${before.term} is not committed yet`);
    if (!this.hasCommittedOf(term, index - 1)) complain("and has committed nothing in its term");
    const differing = [
      ...before.voters.filter((voter) => !change.voters.includes(voter)),
      ...change.voters.filter((voter) => !before.voters.includes(voter)),
    ];
    if (differing.length > 1) complain(`and changes ${differing.length} voters at once`);
    for (const member of change.members) {
      const known = before.members.find((one) => one.server === member.server);
      if (known === undefined && member.server <= before.lastServer)
        complain(`and gives the id ${member.server} to a second server`);
      const isOther =
        known !== undefined && known.incarnation !== 0 && known.incarnation !== member.incarnation;
      if (isOther && member.standing === RaftStanding.RAFT_VOTER)
        complain(`and lets another data directory speak for server ${member.server}`);
    }
    const promoted = change.members.find((member) => differing.includes(member.server));
    if (promoted === undefined) return;
    if (promoted.incarnation === 0) complain(`and any data directory may vote for server ${promoted.server}`);
    if (!this.hasLog(promoted.server))
      complain(`and server ${promoted.server} votes with nothing on its disk`);
  }

  /** The latest configuration in the log, or a later one that is committed. */
  private checkForce(server: ServerId, { configuration: { index, voters }, commitIndex }: Raft): void {
    const inLog = this.logs.get(server)!.at(-1);
    const due = this.later(inLog, this.committedBefore(commitIndex));
    // What it has heard to be committed may stand where its own log has another change, which is void.
    const heard = this.at(index);
    const isHeard = heard?.voters.join() === voters.join();
    const goesBy = index === inLog?.index && !isHeard ? inLog : heard;
    if (goesBy === undefined)
      this.violations.add(`server ${server} goes by a change of the members at ${index}, which is void`);
    else if (index < due.index)
      this.violations.add(`server ${server} goes by the members of entry ${index}, and not of ${due.index}`);
    else if (goesBy.voters.join() !== voters.join())
      this.violations.add(`server ${server} takes ${voters} for the voters, who are ${goesBy.voters}`);
  }

  private checkRole(server: ServerId, { role, configuration, committedConfiguration, term }: Raft): void {
    if (role === this.roles.get(server)) return;
    this.roles.set(server, role);
    if (role === "follower") return;
    const hasVote = [configuration, committedConfiguration].some(({ voters }) => voters.includes(server));
    if (!hasVote) this.violations.add(`server ${server} is a ${role} in term ${term} and has no vote`);
    const wasLearner = this.changes.some(({ members }) =>
      members.some((one) => one.server === server && one.standing === RaftStanding.RAFT_LEARNER),
    );
    if (role === "leader" && wasLearner) this.sightings.saw("a server that was a learner leads");
  }

  private committedBefore(index: LogIndex): Change {
    return this.committed.findLast((change) => change.index <= index)!;
  }

  private later(one: Change | undefined, other: Change): Change {
    return one !== undefined && one.index > other.index ? one : other;
  }

  private hasCommittedOf(term: Term, through: LogIndex): boolean {
    for (let index = through; index > 0; index--) {
      const committed = this.committedTermAt(index);
      if (committed !== undefined && committed <= term) return committed === term;
    }
    return false;
  }
}
