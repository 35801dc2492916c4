/** A server of the cluster: a positive integer, the `--id` it was started with. */
export type ServerId = number;

/** Position in the replicated log. The first entry has index 1; 0 is the position before it. */
export type LogIndex = number;

export type Term = number;

/** The index and term of an entry, or of the position before the first entry. */
export interface LogPosition {
  readonly index: LogIndex;
  readonly term: Term;
}

export const EntryKind = {
  NOOP: 0,
  COMMAND: 1,
  /** The members from now on, see `Configuration`. */
  CONFIGURATION: 2,
  /** Raises the cluster's feature level, which determines the commands that later entries may contain. */
  LEVEL: 3,
} as const;
export type EntryKind = (typeof EntryKind)[keyof typeof EntryKind];

/** One entry of the replicated log. Its data is opaque to the consensus core, except in a configuration entry. */
export interface Entry {
  readonly index: LogIndex;
  readonly term: Term;
  readonly kind: EntryKind;
  readonly data: Uint8Array;
}

/**
 * What a server must never forget (figure 2 of the Raft paper: persistent state).
 * Term and vote are one record, so that no crash can keep one and lose the other.
 */
export interface HardState {
  readonly currentTerm: Term;
  /** The server that this server voted for in `currentTerm`, or 0 if it has not voted. */
  readonly votedFor: ServerId;
  /** How far the log was known to be committed. A hint for restarts, not a promise: it may lag. */
  readonly commitIndex: LogIndex;
}
