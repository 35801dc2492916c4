import { crc32 } from "node:zlib";
import type { OpenState } from "../../../src/kv/native/process/open-state.ts";
import type {
  Configuration,
  LogIndex,
  LogPosition,
  Raft,
  Ready,
  ServerId,
  Term,
} from "../../../src/raft/index.ts";
import { majorityOf } from "../../../src/raft/quorum.ts";
import type { SimulatedServer } from "../../support/simulated/server.ts";
import { ConfigurationWitness } from "./configuration-witness.ts";
import { DurableLog } from "./durable-log.ts";
import { DurableStore } from "./durable-store.ts";
import type { Sightings } from "./sightings.ts";
import type { Violations } from "./violations.ts";

/** An entry as the first server that had it wrote it down. */
interface KnownEntry {
  readonly checksum: number;
  readonly prevTerm: Term;
}

/** What the witness knows of a server, over all its lives. */
interface Seen {
  readonly server: SimulatedServer;
  log: DurableLog;
  store: DurableStore;
  /** The highest term that it has let others see. */
  shownTerm: Term;
  /** By index: the terms of the entries in its log, as it is in memory. */
  terms: Term[];
  /** The commit index on its disk, when that was looked at last. */
  notedIndex: LogIndex;
  /** In this life. */
  commitIndex: LogIndex;
  leadsTerm: Term;
  /** Who voted when its commit index rose last. */
  quorum: readonly ServerId[];
}

/**
 * Sees what the consensus core of each server does and says, and what lies on each disk, and so knows what no server
 * can know: which entries are committed. The safety properties of Raft (figure 3 of the paper; checklist,
 * "Invariants") are checked whenever a server acts or speaks.
 */
export class ConsensusWitness {
  readonly configurations: ConfigurationWitness;
  private readonly violations: Violations;
  private readonly sightings: Sightings;
  private readonly seen = new Map<ServerId, Seen>();
  private readonly leaders = new Map<Term, ServerId>();
  /** By index, the terms of the entries that were ever there. */
  private readonly known: Map<Term, KnownEntry>[] = [];
  /** By index: the term of the entry that is committed there. */
  private readonly committed: Term[] = [0];
  /** By index: the term of the server that first committed the entry. */
  private readonly committedIn: Term[] = [0];
  /** By whose disks the last of them was committed. */
  private quorum: readonly ServerId[] = [];
  /** All members of the time had the log up to here. */
  private everywhereIndex: LogIndex = 0;
  private readonly votes = new Map<string, ServerId>();
  /** Servers whose disks were lost or damaged: what they held may have been one of the copies that made a majority. */
  private readonly bereft = new Set<ServerId>();

  constructor(servers: readonly SimulatedServer[], violations: Violations, sightings: Sightings) {
    this.violations = violations;
    this.sightings = sightings;
    for (const server of servers) this.meet(server);
    this.configurations = new ConfigurationWitness(
      servers.map(({ id }) => id),
      (index) => this.committed[index],
      (id) => this.hasAnything(id),
      violations,
      sightings,
    );
  }

  /** A server that was not there before. */
  meet(server: SimulatedServer): void {
    const nothing = { shownTerm: 0, terms: [], notedIndex: 0, commitIndex: 0, leadsTerm: 0, quorum: [] };
    this.seen.set(server.id, { server, ...disksOf(server), ...nothing });
  }

  get commitIndex(): LogIndex {
    return this.committed.length - 1;
  }

  /** The disks of the server do not hold any more what was written. */
  loses(server: SimulatedServer): void {
    this.bereft.add(server.id);
  }

  /** Watches a process from its first moment on. */
  watch(server: SimulatedServer, raft: Raft, { log, identity }: OpenState): void {
    const seen = this.seen.get(server.id)!;
    this.checkReturn(seen, log);
    if (identity.former !== undefined) this.checkReadmission(server, log);
    Object.assign(seen, disksOf(server));
    seen.terms = [];
    for (let index = log.firstIndex; index <= log.lastIndex; index++) seen.terms[index] = log.termAt(index);
    seen.commitIndex = 0;
    seen.leadsTerm = 0;
    this.configurations.started(server.id, seen.terms);
    const { currentTerm } = log.recovered.hardState;
    if (currentTerm < seen.shownTerm && !this.bereft.has(server.id))
      this.violations.add(
        `server ${server.id} is back in term ${currentTerm}, and has shown ${seen.shownTerm}`,
      );
    const state = raft["state"];
    const commitThrough = state.commitThrough.bind(state);
    state.commitThrough = (index) => {
      if (index > state.commitIndex) seen.quorum = raft.configuration.voters;
      commitThrough(index);
    };
    const takeReady = raft.takeReady.bind(raft);
    raft.takeReady = () => {
      const ready = takeReady();
      this.acted(seen, raft, ready);
      return ready;
    };
  }

  /** What is on the log's disk of a server for certain. */
  logOf(server: SimulatedServer): DurableLog {
    return this.seen.get(server.id)!.log;
  }

  /** The log could lose its last record: the store has what is in it. */
  hasAllInStore(server: SimulatedServer): boolean {
    const { log, store } = this.seen.get(server.id)!;
    return log.lastFrame !== undefined && log.lastIndex <= store.appliedIndex && !this.bereft.has(server.id);
  }

  /** A snapshot is in its store, and its log has not followed yet. */
  isStoreAhead(server: SimulatedServer): boolean {
    const { log, store } = this.seen.get(server.id)!;
    return store.appliedIndex > log.lastIndex;
  }

  /** After a power failure: each committed entry is on the disks of a majority still. */
  checkDurable(): void {
    const index = this.commitIndex;
    if (index > 0) this.checkMajority(index);
  }

  /** The server lets others see that it is in `term`, which it may not forget then (checklist 1). */
  showsTerm(id: ServerId, term: Term): void {
    const seen = this.seen.get(id)!;
    if (this.bereft.has(id) || term <= seen.shownTerm) return;
    const durable = seen.log.hardState.currentTerm;
    if (durable < term) this.violations.add(`server ${id} shows term ${term} with ${durable} on disk`);
    seen.shownTerm = term;
  }

  /** The server gives its vote, perhaps to itself: one a term, and on disk before anyone hears of it (checklist 1 to 3). */
  votesFor(id: ServerId, term: Term, candidate: ServerId): void {
    if (this.bereft.has(id)) return;
    const { currentTerm, votedFor } = this.seen.get(id)!.log.hardState;
    if (currentTerm < term || (currentTerm === term && votedFor !== candidate))
      this.violations.add(
        `server ${id} votes for ${candidate} in term ${term} with ${votedFor} in ${currentTerm} on disk`,
      );
    const vote = `${id} in term ${term}`;
    const before = this.votes.get(vote);
    if (before !== undefined && before !== candidate)
      this.violations.add(`server ${vote} votes for ${before} and for ${candidate}`);
    this.votes.set(vote, candidate);
  }

  /** The server tells a leader that it has its log up to `index`, where `term` is that of the leader's entry if known. */
  acknowledges(id: ServerId, index: LogIndex, term: Term | undefined): void {
    if (this.bereft.has(id) || index === 0 || this.hasInStore(id, index)) return;
    const durable = this.seen.get(id)!.log.termAt(index);
    if (durable === undefined || (term !== undefined && durable !== term))
      this.violations.add(
        `server ${id} acknowledges entry ${index}/${term ?? "?"} with ${durable ?? "none"} on disk`,
      );
  }

  /** The server answers a linearizable read, and had applied so much; `floor` was committed when the read was asked for. */
  answersRead(id: ServerId, appliedIndex: LogIndex, floor: LogIndex): void {
    if (appliedIndex < floor)
      this.violations.add(
        `server ${id} answers a read at ${appliedIndex}, and ${floor} was committed before`,
      );
  }

  /** The server speaks as the leader of `term`. */
  leads(id: ServerId, term: Term): void {
    const leader = this.leaders.get(term);
    if (leader !== id)
      this.violations.add(`server ${id} speaks as the leader of term ${term}, which is ${leader}`);
  }

  /** Who has forgotten what it promised must not promise anything else in the terms in which that may have been. */
  private checkReadmission({ id, membership }: SimulatedServer, log: OpenState["log"]): void {
    const { currentTerm, votedFor } = log.recovered.hardState;
    const { index } = membership.cluster;
    const term = this.configurations.at(index)?.term;
    if (term === undefined)
      this.violations.add(`server ${id} was readmitted by entry ${index}, which is not committed`);
    else if (currentTerm < term || (currentTerm === term && votedFor === 0))
      this.violations.add(
        `server ${id} was readmitted in term ${term}, and is in ${currentTerm} with its vote for ${votedFor}`,
      );
  }

  /** Only the last record may be missing, as one that was never finished (checklist 7); anything else is to be refused. */
  private checkReturn({ server, log }: Seen, found: OpenState["log"]): void {
    if (this.bereft.has(server.id)) return;
    if (log.isOn(server.logDisk) && found.durableSequence < log.seenThrough - 1)
      this.violations.add(
        `server ${server.id} starts with record ${found.durableSequence}, and had ${log.seenThrough} on disk`,
      );
  }

  /** What the disk says to be committed is, and lies there: after a restart it would be applied. */
  private checkNoted(seen: Seen): void {
    const { log, server } = seen;
    const { commitIndex } = log.hardState;
    if (commitIndex === seen.notedIndex || this.bereft.has(server.id)) return;
    seen.notedIndex = commitIndex;
    const index = Math.min(commitIndex, log.lastIndex);
    const term = log.termAt(index);
    if (term !== undefined && term !== this.committed[index])
      this.violations.add(
        `server ${server.id} has entry ${index}/${term} on disk as committed, which is not`,
      );
  }

  private acted(seen: Seen, raft: Raft, ready: Ready): void {
    const { id } = seen.server;
    const { persist } = ready;
    if (persist !== null) this.checkBatch(seen, raft, persist);
    const proposed = persist === null ? [] : this.configurations.wrote(id, persist);
    this.checkNoted(seen);
    this.checkLeadership(seen, raft);
    if (ready.commitIndex < seen.commitIndex)
      this.violations.add(`the commit index of server ${id} went back`);
    if (ready.commitIndex > raft.lastIndex) this.violations.add(`server ${id} commits what it does not have`);
    this.commitThrough(seen, raft, ready.commitIndex);
    this.configurations.acted(id, raft, proposed);
  }

  /** Log matching, and that a committed entry is never cut off, nor anything of a leader's own log. */
  private checkBatch(seen: Seen, raft: Raft, batch: NonNullable<Ready["persist"]>): void {
    const { restart, hardState } = batch;
    const entries = [...batch.entries];
    const { id } = seen.server;
    const last = entries.at(-1) ?? restart;
    if (last !== null && last.term > hardState.currentTerm)
      this.violations.add(
        `server ${id} has entry ${last.index}/${last.term}, and is in term ${hardState.currentTerm}`,
      );
    if (restart !== null) this.checkRestart(seen, restart);
    const first = entries[0];
    if (first === undefined) return;
    this.checkCut(seen, first, hardState.currentTerm);
    let prevTerm = termAt(raft, first.index - 1) ?? 0;
    for (const entry of entries) {
      seen.terms[entry.index] = entry.term;
      this.register(id, entry.index, entry.term, { checksum: crc32(entry.data), prevTerm });
      prevTerm = entry.term;
    }
  }

  /** A log begins anew behind what is committed, and only where it does not go on from there (§7). */
  private checkRestart({ server, terms }: Seen, { index, term }: LogPosition): void {
    if (this.committed[index] !== term)
      this.violations.add(
        `the log of server ${server.id} begins anew behind ${index}/${term}, which is not committed`,
      );
    if (terms[index] === term && terms.length > index + 1)
      this.violations.add(
        `the log of server ${server.id} begins anew behind ${index}/${term}, and held more`,
      );
    terms.length = Math.min(terms.length, index + 1);
  }

  /** What stood at and behind the first new entry gives way. */
  private checkCut(seen: Seen, first: LogPosition, currentTerm: Term): void {
    const { server, terms, leadsTerm } = seen;
    // In a later term, another leader may bring back an entry that this server once wrote (Figure 8 of the paper).
    if (first.index < terms.length && first.term === leadsTerm && currentTerm === leadsTerm)
      this.violations.add(
        `server ${server.id} leads term ${leadsTerm}, and cuts its own log at ${first.index}`,
      );
    for (let index = first.index; index < terms.length; index++) {
      const term = terms[index];
      if (term !== undefined && term === this.committed[index])
        this.violations.add(`server ${server.id} cuts off the committed entry ${index}/${term}`);
    }
    terms.length = first.index;
  }

  private register(id: ServerId, index: LogIndex, term: Term, entry: KnownEntry): void {
    this.known[index] ??= new Map();
    const known = this.known[index]!.get(term);
    if (known === undefined) this.known[index]!.set(term, entry);
    else if (known.checksum !== entry.checksum || known.prevTerm !== entry.prevTerm)
      this.violations.add(
        `server ${id} has another entry ${index}/${term}, or another one before it, than others`,
      );
  }

  /** Election safety, a majority of votes, and leader completeness. */
  private checkLeadership(seen: Seen, raft: Raft): void {
    const { id } = seen.server;
    if (raft.role !== "leader" || seen.leadsTerm === raft.term) return;
    const other = this.leaders.get(raft.term);
    if (other !== undefined) this.violations.add(`servers ${other} and ${id} both lead term ${raft.term}`);
    seen.leadsTerm = raft.term;
    this.leaders.set(raft.term, id);
    const { voters } = raft.configuration;
    const votes = voters.filter((voter) => voter === id || this.hasVotedFor(voter, raft.term, id)).length;
    if (votes < majorityOf(voters.length))
      this.violations.add(`server ${id} leads term ${raft.term} with ${votes} of ${voters.length} votes`);
    for (let index = this.commitIndex; index > 0; index--) {
      // Delayed votes can elect a leader after a later term has begun. It need not have what that term committed.
      if (this.committedIn[index]! > raft.term) continue;
      const term = termAt(raft, index);
      if (term === undefined && index <= raft.commitIndex) break;
      if (term !== this.committed[index])
        this.violations.add(
          `server ${id} leads term ${raft.term} without the committed entry ${index}/${this.committed[index]}`,
        );
    }
  }

  private commitThrough(seen: Seen, raft: Raft, commitIndex: LogIndex): void {
    const { id } = seen.server;
    const isNews = commitIndex > this.commitIndex;
    const isOld = (termAt(raft, this.commitIndex + 1) ?? raft.term) < raft.term;
    if (isNews && raft.role === "leader" && isOld)
      this.sightings.saw("an entry of an old term is committed with a new one");
    for (let index = seen.commitIndex + 1; index <= commitIndex; index++) {
      const term = termAt(raft, index);
      // What the log does not hold any more was committed by others before.
      if (term === undefined) continue;
      this.committedIn[index] ??= raft.term;
      const committed = this.committed[index];
      if (committed === undefined) this.committed[index] = term;
      else if (committed !== term)
        this.violations.add(`server ${id} commits entry ${index}/${term}, and others ${index}/${committed}`);
    }
    seen.commitIndex = commitIndex;
    if (!isNews) return;
    this.quorum = seen.quorum;
    this.checkMajority(commitIndex);
    this.configurations.commits();
  }

  /**
   * The entry is, or was once, on the disks of all members, except those that have lost data since. A new member counts once
   * its addition is committed. If nothing is committed at `index` yet, the entry is the one in the log of `raft`.
   */
  isEverywhere(index: LogIndex, raft: Raft): boolean {
    if (index <= this.everywhereIndex) return true;
    const before = membersOf(raft.committedConfiguration);
    const members = membersOf(raft.configuration).filter((id) => before.includes(id));
    const term = this.committed[index] ?? termAt(raft, index);
    if (this.copiesOf(index, term, members) < members.length) return false;
    this.everywhereIndex = index;
    return true;
  }

  private copiesOf(index: LogIndex, term: Term | undefined, among: readonly ServerId[]): number {
    let copies = 0;
    for (const id of among) {
      const seen = this.seen.get(id);
      if (seen === undefined) continue;
      if (this.bereft.has(id) || this.hasInStore(id, index) || this.holds(seen.log, index, term)) copies += 1;
    }
    return copies;
  }

  /** By the configuration that was in force when it was committed. */
  private checkMajority(index: LogIndex): void {
    const copies = this.copiesOf(index, this.committed[index], this.quorum);
    if (copies < majorityOf(this.quorum.length))
      this.violations.add(
        `entry ${index}/${this.committed[index]} is committed with ${copies} copies on disk`,
      );
  }

  /** The entry itself, and not only one of that term. */
  private holds(log: DurableLog, index: LogIndex, term: Term | undefined): boolean {
    if (term === undefined || log.termAt(index) !== term) return false;
    const known = this.known[index]?.get(term);
    return known === undefined || known.checksum === log.checksumAt(index);
  }

  private hasVotedFor(id: ServerId, term: Term, candidate: ServerId): boolean {
    return this.bereft.has(id) || this.votes.get(`${id} in term ${term}`) === candidate;
  }

  private hasAnything(id: ServerId): boolean {
    const { log, store } = this.seen.get(id)!;
    return this.bereft.has(id) || log.lastIndex > 0 || store.appliedIndex > 0;
  }

  private hasInStore(id: ServerId, index: LogIndex): boolean {
    return this.seen.get(id)!.store.appliedIndex >= index;
  }
}

/** Read from the beginning: a process that starts may have changed them. */
function disksOf({ logDisk, records }: SimulatedServer): Pick<Seen, "log" | "store"> {
  return { log: new DurableLog(logDisk), store: new DurableStore(records) };
}

function membersOf({ voters, learners }: Configuration): ServerId[] {
  return [...voters, ...learners];
}

/** From memory; undefined: the log does not hold it. */
function termAt(raft: Raft, index: LogIndex): Term | undefined {
  return raft["state"].log.termAt(index);
}
