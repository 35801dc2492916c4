import type { EntryRun } from "./entry-run.ts";
import type { LogIndex, ServerId, Term } from "./types.ts";

/**
 * What servers send each other (figure 2 of the Raft paper; ReadIndex rounds and pre-vote are additions).
 *
 * Requests and responses are paired by whoever carries them: a response goes back with the `replyTo` of its
 * request, a number that means nothing here. A request that will get no answer is reported to the sender by
 * `Raft.unreachable`.
 */
export type Message = VoteRequest | VoteResponse | AppendRequest | AppendResponse | TimeoutNow;

interface Envelope {
  readonly from: ServerId;
  readonly to: ServerId;
  readonly term: Term;
}

/** RequestVote (§5.2, §5.4.1). */
export interface VoteRequest extends Envelope {
  readonly kind: "voteRequest";
  readonly replyTo: number;
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
  /** Asks whether the vote *would* be given in `term`; nobody's state changes (dissertation §9.6). */
  readonly preVote: boolean;
  /** The leader asked for this election, so its lease does not block it (dissertation §3.10). */
  readonly transfer: boolean;
}

export interface VoteResponse extends Envelope {
  readonly kind: "voteResponse";
  readonly replyTo: number;
  readonly preVote: boolean;
  readonly granted: boolean;
}

interface AppendHeader extends Envelope {
  readonly kind: "appendRequest";
  readonly replyTo: number;
  readonly prevIndex: LogIndex;
  readonly prevTerm: Term;
  readonly commitIndex: LogIndex;
  /** The index up to which all members have the log on disk, so that those entries need not be kept for replication. */
  readonly discardIndex: LogIndex;
  /** The number of the leader's heartbeat round in this term. Responses echo it, to confirm leadership for reads. */
  readonly round: number;
  /**
   * Set if the leader has discarded entries that the receiver lacks. The receiver must then fetch a snapshot (§7),
   * unless its log matches at `prevIndex`.
   */
  readonly needsSnapshot: boolean;
}

/** AppendEntries as a follower receives it (§5.3). Without entries it is a heartbeat. */
export interface AppendRequest extends AppendHeader {
  readonly entries: EntryRun;
}

/**
 * An outgoing AppendEntries without its entries. The log's owner attaches entries `prevIndex + 1` to `lastIndex`, from
 * memory or disk. It must drop the message if the server has left `term` by then, because the entries may have been
 * replaced.
 */
export interface AppendDirective extends AppendHeader {
  readonly lastIndex: LogIndex;
}

export interface AppendResponse extends Envelope {
  readonly kind: "appendResponse";
  readonly replyTo: number;
  readonly success: boolean;
  /** `prevIndex` of the request. */
  readonly prevIndex: LogIndex;
  /**
   * On success, the index up to which the follower's log matches the leader's and is on disk. If the follower enters a
   * later term before the entries are written, they may never be. Its response still arrives, but cannot be part of a
   * majority.
   */
  readonly matchIndex: LogIndex;
  /** On failure, the last index at which the logs can match. It is `prevIndex` or more if they were not compared. */
  readonly hintIndex: LogIndex;
  /** On failure, the term of the follower's entry at `hintIndex`. */
  readonly hintTerm: Term;
  readonly round: number;
}

/** The leader asks the receiver to stand for election at once (dissertation §3.10). No answer. */
export interface TimeoutNow extends Envelope {
  readonly kind: "timeoutNow";
}

export type OutgoingMessage = VoteRequest | VoteResponse | AppendDirective | AppendResponse | TimeoutNow;
