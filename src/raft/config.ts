import type { ReadConfiguration } from "./configuration.ts";
import { invariant } from "./invariant.ts";
import type { ServerId, Term } from "./types.ts";

/** The settings of the consensus core. Times are in ticks, whose length the caller chooses. */
export interface RaftConfig {
  readonly id: ServerId;
  /** Reads the members from the data of a CONFIGURATION entry. */
  readonly readConfiguration: ReadConfiguration;
  /** How often an idle leader sends a heartbeat. */
  readonly heartbeatTicks: number;
  /** The election timeout. A follower starts an election after one to two times this long without a leader. */
  readonly electionTicks: number;
  /**
   * The lowest term in which this server may stand for election, or 0 for any term. If disks were restored from older
   * copies, it must exceed all terms that they have forgotten, so that new entries are not confused with lost ones.
   */
  readonly firstTerm: Term;
  /** Seed of the random election time-outs; servers of a cluster should have different ones. */
  readonly seed: number;
  /** The maximum bytes of entry data in one AppendEntries. A larger entry is sent alone. */
  readonly messageBytesLimit: number;
  /** The maximum number of entries in one AppendEntries. */
  readonly messageEntriesLimit: number;
  /** The maximum number of non-empty AppendEntries in flight to one follower. */
  readonly inflightMessagesLimit: number;
  /** The maximum bytes of entry data in flight to one follower. */
  readonly inflightBytesLimit: number;
  /** How many bytes of entry data a leader accepts before they are committed. */
  readonly uncommittedBytesLimit: number;
}

/**
 * For up to this many election timeouts, a server waits for a new term or vote to reach a disk, before its usual timeouts
 * apply. An election needs several syncs in a row, and starting again would only queue more of them.
 */
export const SYNC_WAIT_TIMEOUTS = 8;

export const DEFAULT_LIMITS: Pick<
  RaftConfig,
  | "messageBytesLimit"
  | "messageEntriesLimit"
  | "inflightMessagesLimit"
  | "inflightBytesLimit"
  | "uncommittedBytesLimit"
> = {
  messageBytesLimit: 1 << 20,
  messageEntriesLimit: 16_384,
  inflightMessagesLimit: 256,
  inflightBytesLimit: 8 << 20,
  uncommittedBytesLimit: 64 << 20,
};

export function checkConfig(config: RaftConfig): void {
  invariant(
    Number.isSafeInteger(config.id) && config.id > 0,
    `server id ${config.id} is not a positive integer`,
  );
  invariant(config.heartbeatTicks >= 1, "heartbeatTicks must be at least 1");
  invariant(
    config.electionTicks > config.heartbeatTicks,
    "electionTicks must be greater than heartbeatTicks",
  );
}
