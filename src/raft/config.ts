import type { ReadConfiguration } from "./configuration.ts";
import { invariant } from "./invariant.ts";
import type { ServerId, Term } from "./types.ts";

/** What a server is told when it starts. Times are in ticks: the owner decides how long a tick is. */
export interface RaftConfig {
  readonly id: ServerId;
  /** Reads the members from the data of a CONFIGURATION entry. */
  readonly readConfiguration: ReadConfiguration;
  /** How often an idle leader sends a heartbeat. */
  readonly heartbeatTicks: number;
  /** A follower stands for election after a silence of one to two times this time. */
  readonly electionTicks: number;
  /**
   * The first term in which this server may stand for election. If its disk, and others, were put back to an
   * earlier state, this term is later than all terms that they have forgotten, so that new entries can be
   * told from forgotten ones. 0: any term.
   */
  readonly firstTerm: Term;
  /** Seed of the random election time-outs; servers of a cluster should have different ones. */
  readonly seed: number;
  /** Bytes of entry data in one AppendEntries; a larger single entry still goes, alone. */
  readonly messageBytesLimit: number;
  /** Entries in one AppendEntries. */
  readonly messageEntriesLimit: number;
  /** AppendEntries with entries that may be on their way to one follower. */
  readonly inflightMessagesLimit: number;
  /** Bytes of entry data that may be on their way to one follower. */
  readonly inflightBytesLimit: number;
  /** How many bytes of entry data a leader accepts before they are committed. */
  readonly uncommittedBytesLimit: number;
}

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
