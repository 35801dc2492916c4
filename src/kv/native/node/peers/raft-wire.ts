import type {
  AppendDirective,
  AppendRequest,
  AppendResponse,
  EntryRun,
  VoteRequest,
  VoteResponse,
} from "../../../../raft/index.ts";
import type { RaftAppendOk, RaftHeader, RaftVoteArgs, RaftVoteOk } from "../../../gen/raft.ts";
import type { AppendArgs } from "./append-call.ts";

/*
 * The Raft program's arguments and results as messages of the consensus core. Appends are
 * copied field by field: a spread with further fields takes V8 microseconds.
 */

export function fromVoteArgs({ header: { from, to }, ...vote }: RaftVoteArgs): VoteRequest {
  return { kind: "voteRequest", from, to, replyTo: 0, ...vote };
}

export function fromVoteOk({ from, to, preVote }: VoteRequest, ok: RaftVoteOk): VoteResponse {
  return { kind: "voteResponse", from: to, to: from, replyTo: 0, preVote, ...ok };
}

export function fromAppendArgs(args: AppendArgs): AppendRequest {
  const { header, term, prevIndex, prevTerm, commitIndex, discardIndex, round, needsSnapshot } = args;
  const { from, to } = header;
  const { entries } = args;
  return {
    kind: "appendRequest",
    from,
    to,
    term,
    replyTo: 0,
    prevIndex,
    prevTerm,
    commitIndex,
    discardIndex,
    round,
    needsSnapshot,
    entries,
  };
}

/** Copies an append message, setting its entries and the `replyTo` id that pairs it with its response. */
export function appendRequestOf(
  message: AppendDirective | AppendRequest,
  entries: EntryRun,
  replyTo: number = 0,
): AppendRequest {
  const { kind, from, to, term, prevIndex, prevTerm, commitIndex, discardIndex, round, needsSnapshot } =
    message;
  return {
    kind,
    from,
    to,
    term,
    replyTo,
    prevIndex,
    prevTerm,
    commitIndex,
    discardIndex,
    round,
    needsSnapshot,
    entries,
  };
}

export function toAppendArgs(header: RaftHeader, request: AppendRequest, entries: EntryRun): AppendArgs {
  const { term, prevIndex, prevTerm, commitIndex, discardIndex, round, needsSnapshot } = request;
  return { header, term, prevIndex, prevTerm, commitIndex, discardIndex, round, needsSnapshot, entries };
}

export function fromAppendOk({ from, to, prevIndex }: AppendRequest, ok: RaftAppendOk): AppendResponse {
  const { term, round, success, matchIndex, hintIndex, hintTerm } = ok;
  return {
    kind: "appendResponse",
    from: to,
    to: from,
    term,
    replyTo: 0,
    prevIndex,
    round,
    success,
    matchIndex,
    hintIndex,
    hintTerm,
  };
}
