import type { EntryRun } from "./entry-run.ts";
import type { OutgoingMessage } from "./messages.ts";
import type { HardState, LogIndex, LogPosition, ServerId, Term } from "./types.ts";

export type Role = "follower" | "candidate" | "leader";

/** The work that has accumulated since the last `takeReady`, as data for the owner to act on. */
export interface Ready {
  /** The next batch to write, if any. Write batches in order, and call `Raft.persisted(id)` when each is on disk. */
  readonly persist: PersistBatch | null;
  readonly messages: readonly HeldMessage[];
  /** Entries up to here are committed and may be applied. */
  readonly commitIndex: LogIndex;
  /** All members have the log on disk up to here: older entries are needed by none of them. */
  readonly discardIndex: LogIndex;
  /** The leader to fetch a snapshot from because it has discarded needed entries (§7), or 0 if none is needed. */
  readonly snapshotFrom: ServerId;
  /** Reads that may be answered once the entries up to `index` are applied. */
  readonly confirmedReads: readonly ConfirmedRead[];
  /** Reads that this server cannot confirm any more, since it no longer leads. */
  readonly refusedReads: readonly number[];
}

export interface PersistBatch {
  /** Increases by one per batch. */
  readonly id: number;
  /** The term, vote and commit index. Every batch includes them, whether or not they have changed. */
  readonly hardState: HardState;
  /** If set, the whole log is discarded and restarts after this position, before `entries` are appended. */
  readonly restart: LogPosition | null;
  /** The entries to append. They replace all existing entries from the index of the first one on. */
  readonly entries: EntryRun;
}

/** A message that may be sent only once batch `after` is on disk, or immediately if `after` is 0. */
export interface HeldMessage {
  readonly after: number;
  readonly message: OutgoingMessage;
}

export interface ConfirmedRead {
  readonly id: number;
  readonly index: LogIndex;
}

/** The result of a proposal. */
export type ProposeResult =
  | { readonly outcome: "accepted"; readonly firstIndex: LogIndex; readonly term: Term }
  | { readonly outcome: "notLeader"; readonly leader: ServerId }
  /** Leadership is being handed over; there will be another leader in a moment. */
  | { readonly outcome: "transferring" }
  /** More is uncommitted than `uncommittedBytesLimit` allows. */
  | { readonly outcome: "busy" };

/** The result of a configuration change. */
export type ConfigurationResult =
  | Exclude<ProposeResult, { readonly outcome: "busy" }>
  | {
      readonly outcome: "refused";
      /**
       * `pending`: another change is not committed yet. `tooEarly`: this leader has committed nothing in its
       * term yet. Both are temporary. `notOneVoter`: the voters change by more than one. `noVoter`: none
       * would be left.
       */
      readonly reason: "pending" | "tooEarly" | "notOneVoter" | "noVoter";
    };

/** A view of the server for people and metrics. */
export interface RaftStatus {
  readonly id: ServerId;
  readonly role: Role;
  readonly term: Term;
  readonly leader: ServerId;
  readonly lastIndex: LogIndex;
  readonly commitIndex: LogIndex;
  readonly voters: readonly ServerId[];
  readonly learners: readonly ServerId[];
  /** Each member's durable index as the leader knows it, including its own; empty on other servers. */
  readonly matchIndex: ReadonlyMap<ServerId, LogIndex>;
}
