import { KV_COMPACT, KvStatus } from "../../../src/kv/gen/kv.ts";
import type { Member } from "../../../src/kv/native/process/member.ts";
import type { OpenState } from "../../../src/kv/native/process/open-state.ts";
import type { SessionArchive } from "../../../src/kv/native/state/session-archive.ts";
import type { Message, Raft, Role, VoteRequest } from "../../../src/raft/index.ts";
import type { SimulatedServer } from "../../support/simulated/server.ts";
import type { Sightings } from "./sightings.ts";

/** Watches one process for rare moments. It looks at the parts from outside, and changes nothing of what they do. */
export class RareWatch {
  private readonly sightings: Sightings;
  private readonly raft: Raft;
  private readonly state: OpenState;
  private role: Role = "follower";
  private term = 0;
  /** The term in which the server stands for election; 0: it does not. */
  private candidacy = 0;
  private lastIndex = 0;
  private firstIndex: number;
  private configurationIndex: number;
  private archive: SessionArchive | undefined;

  constructor(server: SimulatedServer, node: Member, state: OpenState, sightings: Sightings) {
    this.sightings = sightings;
    this.raft = server.raft;
    this.state = state;
    this.firstIndex = state.log.firstIndex;
    this.configurationIndex = server.raft.configuration.index;
    this.lookAtStart();
    this.watchCore();
    this.watchLog();
    this.watchMachine();
    this.watchSnapshots(node);
  }

  private lookAtStart(): void {
    const { log, machine, beganAnew } = this.state;
    const { sightings } = this;
    if (log.recovered.tornBytes > 0) sightings.saw("an unfinished record is cut off at the start");
    if (log["segments"].current.isReused)
      sightings.saw("a restart finds the end of the log in a reused file");
    if (machine.appliedIndex > 0 && log.lastIndex > machine.appliedIndex)
      sightings.saw("a restart finds entries behind the last checkpoint");
    if (machine.store.imageRevision > 0) sightings.saw("a start finds an image of the keys");
    if (beganAnew === "snapshot") sightings.saw("a restart finds a snapshot that the log has not followed");
    if (beganAnew === "lostTail") sightings.saw("a log that lost its end begins anew behind the store");
  }

  private watchCore(): void {
    const { raft, sightings } = this;
    const takeReady = raft.takeReady.bind(raft);
    const receive = raft.receive.bind(raft);
    raft.receive = (message: Message) => {
      if (message.kind === "voteRequest") this.lookAtVote(message);
      receive(message);
    };
    raft.takeReady = () => {
      const ready = takeReady();
      const [first] = ready.persist?.entries ?? [];
      if (first !== undefined && first.index <= this.lastIndex)
        sightings.saw("entries give way to those of a later leader");
      if (ready.persist?.restart) sightings.saw("a snapshot takes the place of the log");
      if (ready.persist?.restart && raft.configuration.index > this.configurationIndex)
        sightings.saw("a snapshot brings the members along");
      this.configurationIndex = raft.configuration.index;
      this.lookAtRole();
      this.lastIndex = raft.lastIndex;
      return ready;
    };
  }

  private lookAtVote({ transfer, lastIndex, lastTerm, term }: VoteRequest): void {
    const state = this.raft["state"];
    if (term <= state.currentTerm) return;
    if (!transfer && state.hasLiveLeader) this.sightings.saw("a vote is refused, since a leader is heard");
    else if (!state.log.isCoveredBy(lastIndex, lastTerm))
      this.sightings.saw("a vote is refused, since the candidate lacks entries");
  }

  private lookAtRole(): void {
    const { raft, sightings } = this;
    const { role, term } = raft;
    const { votedFor, config } = raft["state"];
    if (this.role === "leader" && role !== "leader") {
      if (raft.lastIndex > raft.commitIndex) sightings.saw("a leader is deposed with proposals in flight");
      if (term === this.term)
        sightings.saw("a leader hears no majority, or its disk hangs, and it steps down");
    }
    if (this.candidacy > 0 && term > this.candidacy) sightings.saw("an election ends without a leader");
    this.candidacy = role === "candidate" && votedFor === config.id ? term : 0;
    this.role = role;
    this.term = term;
  }

  private watchLog(): void {
    const { log } = this.state;
    const { sightings } = this;
    const entriesFrom = log.entriesFrom.bind(log);
    log.entriesFrom = (from, to, limitBytes) => {
      const entries = entriesFrom(from, to, limitBytes);
      // Only what goes to a follower is asked for without a limit.
      const isForFollower = limitBytes === Number.POSITIVE_INFINITY;
      if (entries instanceof Promise && isForFollower)
        sightings.saw("a follower gets entries from the leader's disk");
      return entries;
    };
    const discardThrough = log.discardThrough.bind(log);
    log.discardThrough = async (index, keepsFiles) => {
      await discardThrough(index, keepsFiles);
      if (log.firstIndex > this.firstIndex) sightings.saw("the log is discarded up to a checkpoint");
      this.firstIndex = log.firstIndex;
    };
  }

  private watchMachine(): void {
    const { machine } = this.state;
    const apply = machine.apply.bind(machine);
    machine.apply = (run, index, mayWait) => {
      const { revision } = machine;
      this.watchArchive();
      const outcome = apply(run, index, mayWait);
      if (outcome?.status === KvStatus.KV_OK && machine.revision === revision)
        this.sightings.saw("a retry is answered from the session table");
      return outcome;
    };
    const { reclaimer } = machine.store;
    const shrink = reclaimer.shrink.bind(reclaimer);
    reclaimer.shrink = async (pause) => {
      const isDone = await shrink(pause);
      if (isDone) this.sightings.saw("a store gives room back to the system");
      return isDone;
    };
  }

  /** With each snapshot there is another one. */
  private watchArchive(): void {
    const archive = this.state.machine.sessions["archive"];
    if (archive === this.archive) return;
    this.archive = archive;
    const forget = archive.forget.bind(archive);
    archive.forget = (id) => {
      if (archive.find(id) !== undefined) this.sightings.saw("a session comes back from the archive");
      forget(id);
    };
  }

  private watchSnapshots(node: Member): void {
    const { store } = this.state.machine;
    const receiveSnapshot = store.receiveSnapshot.bind(store);
    const { reclaimer } = store;
    const clean = reclaimer.clean.bind(reclaimer);
    reclaimer.clean = async (mayRemove) => {
      const removedBytes = await clean(mayRemove);
      this.sightings.saw("what was compacted gives its room back");
      return removedBytes;
    };
    const housekeeper = node["housekeeper"];
    const write = housekeeper["write"].bind(housekeeper);
    housekeeper["write"] = (call, args) => {
      if (call.proc === KV_COMPACT.proc) this.sightings.saw("history is compacted by itself");
      return write(call, args);
    };
    store.receiveSnapshot = (missing) => {
      const incoming = receiveSnapshot(missing);
      const takeLeftovers = incoming.takeLeftovers.bind(incoming);
      incoming.takeLeftovers = (lastRevision) => {
        const hasTaken = takeLeftovers(lastRevision);
        if (hasTaken) this.sightings.saw("a snapshot goes on with what came before a crash");
        return hasTaken;
      };
      return incoming;
    };
    const leave = node.leave.bind(node);
    node.leave = async () => {
      const wasLeader = this.raft.role === "leader";
      await leave();
      if (wasLeader && this.raft.role !== "leader") this.sightings.saw("leadership is handed over");
    };
  }
}
