import { crc32 } from "node:zlib";
import {
  KV_CHANGE_MEMBERS,
  KV_DELETE,
  KV_GET,
  KV_LIST_DATA,
  KV_PROGRAM,
  KV_PUT,
  KV_RANGE,
  KV_STATUS,
  type KvChangeMembersRes,
  KvConsistency,
  type KvGetArgs,
  type KvGetRes,
  type KvPutRes,
  type KvRangeArgs,
  type KvRangeRes,
  KvStatus,
} from "../../../src/kv/gen/kv.ts";
import {
  RAFT_APPEND,
  RAFT_PROGRAM,
  RAFT_READ_INDEX_IN_TERM,
  RAFT_VOTE,
  type RaftAppendArgs,
  type RaftAppendRes,
  type RaftReadIndexInTermArgs,
  type RaftReadIndexRes,
  RaftStatus,
  type RaftVoteArgs,
  type RaftVoteRes,
} from "../../../src/kv/gen/raft.ts";
import { APPEND, type AppendArgs } from "../../../src/kv/native/node/peers/append-call.ts";
import type { LogIndex } from "../../../src/raft/index.ts";
import { decodeXdr } from "../../../src/xdr/index.ts";
import type { AnyProcedure, NetworkObserver, SeenCall } from "../../support/simulated/network.ts";
import type { SimulatedServer } from "../../support/simulated/server.ts";
import type { ConsensusWitness } from "./consensus-witness.ts";
import type { RareName, Sightings } from "./sightings.ts";
import type { Trace } from "./trace.ts";
import type { WorkBudget } from "./work-budget.ts";

/**
 * Reads what leaves the servers, as it goes over the wire, and holds each of them to what it says there: it must be on
 * its disk by then.
 */
export class WireWitness implements NetworkObserver {
  /** Grows. */
  private readonly servers: readonly SimulatedServer[];
  private readonly consensus: ConsensusWitness;
  private readonly sightings: Sightings;
  private readonly trace: Trace;
  private readonly budget: WorkBudget;

  /** What was committed when a read was asked for. */
  private readonly floors = new WeakMap<SeenCall, LogIndex>();

  constructor(
    servers: readonly SimulatedServer[],
    consensus: ConsensusWitness,
    sightings: Sightings,
    trace: Trace,
    budget: WorkBudget,
  ) {
    this.servers = servers;
    this.consensus = consensus;
    this.sightings = sightings;
    this.trace = trace;
    this.budget = budget;
  }

  called(from: string, to: string, call: SeenCall): void {
    const { procedure, args, argBytes } = call;
    this.budget.countBytes(argBytes.length);
    this.trace.note("c", procedure.prog, procedure.proc, crc32(argBytes));
    this.trace.say(() => `${from} → ${to}: ${procedure.name} ${textOf(sentArgsOf(call))}`);
    if (isLinearizableRead(call)) this.floors.set(call, this.consensus.commitIndex);
    if (procedure.prog !== RAFT_PROGRAM) return;
    if (procedure.proc === RAFT_READ_INDEX_IN_TERM.proc) this.floors.set(call, this.consensus.commitIndex);
    if (procedure.proc === RAFT_VOTE.proc) this.votesAsked(args as RaftVoteArgs);
    if (procedure.proc === RAFT_APPEND.proc) {
      const { header, term } = args as AppendArgs;
      this.consensus.leads(header.from, term);
      this.consensus.showsTerm(header.from, term);
    }
  }

  answered(from: string, to: string, call: SeenCall, result: unknown, resultBytes: Uint8Array): void {
    const { procedure, args } = call;
    this.budget.countBytes(resultBytes.length);
    // A server's status has the memory that this process uses, which no seed determines.
    const isStatus = procedure.prog === KV_PROGRAM && procedure.proc === KV_STATUS.proc;
    this.trace.note("a", procedure.prog, procedure.proc, isStatus ? 0 : crc32(resultBytes));
    this.trace.say(() => `${from} answers ${to}: ${procedure.name} ${textOf(result)}`);
    if (procedure.prog !== RAFT_PROGRAM) this.clientAnswered(from, call, result);
    else if (procedure.proc === RAFT_VOTE.proc)
      this.voteAnswered(args as RaftVoteArgs, result as RaftVoteRes);
    else if (procedure.proc === RAFT_APPEND.proc)
      this.appendAnswered(appendArgsOf(call), result as RaftAppendRes);
    else if (procedure.proc === RAFT_READ_INDEX_IN_TERM.proc)
      this.readIndexAnswered(call, result as RaftReadIndexRes);
  }

  private readIndexAnswered(call: SeenCall, res: RaftReadIndexRes): void {
    if (res.status !== RaftStatus.RAFT_OK || !res.ok.confirmed) return;
    const { header } = call.args as RaftReadIndexInTermArgs;
    this.consensus.answersRead(header.to, res.ok.index, this.floors.get(call)!);
  }

  replayed(from: string, to: string, procedure: AnyProcedure): void {
    this.trace.note("r", procedure.proc);
    this.trace.say(() => `${from} → ${to}: ${procedure.name} comes again`);
    this.sightings.saw("a call is answered that came again long after it was sent");
  }

  private votesAsked({ header, term, preVote }: RaftVoteArgs): void {
    if (preVote) return;
    this.consensus.showsTerm(header.from, term);
    this.consensus.votesFor(header.from, term, header.from);
  }

  private voteAnswered({ header, term, preVote }: RaftVoteArgs, res: RaftVoteRes): void {
    if (res.status !== RaftStatus.RAFT_OK) return;
    const { granted } = res.ok;
    // The grant of a pre-vote names a term in which nobody is yet.
    if (!preVote || !granted) this.consensus.showsTerm(header.to, res.ok.term);
    if (granted && !preVote) this.consensus.votesFor(header.to, term, header.from);
  }

  private appendAnswered({ header, term, prevIndex, entries }: RaftAppendArgs, res: RaftAppendRes): void {
    if (res.status !== RaftStatus.RAFT_OK) return;
    const { ok } = res;
    this.consensus.showsTerm(header.to, ok.term);
    // Entries of an earlier term may have given way before they were written: they will never be committed.
    if (!ok.success || this.termOf(header.to) !== term) return;
    const isLast = entries.length > 0 && ok.matchIndex === prevIndex + entries.length;
    this.consensus.acknowledges(header.to, ok.matchIndex, isLast ? entries.at(-1)!.term : undefined);
  }

  private termOf(id: number): number {
    const server = this.servers[id - 1];
    return server?.isUp ? server.raft.term : 0;
  }

  private clientAnswered(from: string, call: SeenCall, result: unknown): void {
    const { proc } = call.procedure;
    if (proc === KV_PUT.proc || proc === KV_DELETE.proc) {
      const { result: end } = result as KvPutRes;
      const { status } = end;
      if (end.status === KvStatus.KV_NO_SPACE) this.sightings.saw(lackIn(end.message));
      if (status === KvStatus.KV_UNCERTAIN) this.sightings.saw("a write is uncertain");
      if (status === KvStatus.KV_SESSION_EXPIRED) this.sightings.saw("a session has expired");
      if (status === KvStatus.KV_CONFLICT) this.sightings.saw("a condition does not hold");
    }
    if (proc === KV_CHANGE_MEMBERS.proc) {
      const { status } = (result as KvChangeMembersRes).result;
      if (status === KvStatus.KV_UNCERTAIN) this.sightings.saw("a change of the members is uncertain");
    }
    const floor = this.floors.get(call);
    if (floor === undefined) return;
    const server = this.servers.find(({ address }) => address === from);
    if (server !== undefined) this.readAnswered(server, floor, result as KvGetRes | KvRangeRes);
  }

  private readAnswered(server: SimulatedServer, floor: LogIndex, { result }: KvGetRes | KvRangeRes): void {
    const isAnswer = result.status === KvStatus.KV_OK || result.status === KvStatus.KV_NOT_FOUND;
    if (!isAnswer || !server.isUp) return;
    this.consensus.answersRead(server.id, server.machine.appliedIndex, floor);
    if (!server.isLeader) this.sightings.saw("a linearizable read is answered by a follower");
  }
}

function isLinearizableRead({ procedure: { prog, proc }, args }: SeenCall): boolean {
  if (prog !== KV_PROGRAM || ![KV_GET, KV_RANGE, KV_LIST_DATA].some((read) => read.proc === proc))
    return false;
  return (args as KvGetArgs | KvRangeArgs).consistency === KvConsistency.KV_LINEARIZABLE;
}

/** As the generated codec reads them, which is what release 0.1.0 does. */
function appendArgsOf({ argBytes }: SeenCall): RaftAppendArgs {
  return decodeXdr(RAFT_APPEND.args, argBytes);
}

/** Only what was sent: the caller's own object can also refer to its client. */
function sentArgsOf(call: SeenCall): unknown {
  return call.procedure === APPEND ? appendArgsOf(call) : decodeXdr(call.procedure.args, call.argBytes);
}

function textOf(value: unknown): string {
  // The replacer's second argument has already been through `toJSON`, so the original is read from its parent.
  return JSON.stringify(value, function (this: Record<string, unknown>, key, part) {
    const original = this[key];
    return original instanceof Uint8Array ? `${original.length} bytes` : part;
  });
}

/** Names the cause of a KV_NO_SPACE response. */
function lackIn(message: string): RareName {
  if (message.startsWith("the servers' memory is full"))
    return "a write is refused, since memory is full of keys";
  if (message.includes("is almost full")) return "a write is refused, since only the disk reserve is left";
  return "a write is refused, since the disk is full";
}
