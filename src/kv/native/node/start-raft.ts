import { type ConfigurationEntry, DEFAULT_LIMITS, LogPositions, Raft } from "../../../raft/index.ts";
import type { Clock, Random } from "../../platform/ports.ts";
import type { Log } from "../log/log.ts";
import { encodeConfiguration, readConfiguration } from "../members/cluster.ts";
import type { Membership } from "../members/membership.ts";
import { TICK_MS } from "../policy.ts";
import type { StateMachine } from "../state/state-machine.ts";

export interface RaftParts {
  readonly membership: Membership;
  readonly log: Log;
  readonly machine: StateMachine;
  readonly clock: Clock;
  readonly random: Random;
  readonly heartbeatMs: number;
  readonly electionTimeoutMs: number;
}

/**
 * Creates the consensus core from the saved log and store.
 *
 * This disk, and even a majority of the disks, may have been restored from an older copy. Terms used since
 * that copy must not be reused: other servers may hold entries of those terms, and would confuse new entries
 * with them. There has not been an election every millisecond since 1970, so all such terms are less than the
 * time of day in milliseconds. A clock that was set back does no harm.
 */
export function startRaft(parts: RaftParts): Raft {
  const { membership, log, machine, clock, random, heartbeatMs, electionTimeoutMs } = parts;
  const { hardState } = log.recovered;
  const positions = new LogPositions(log.firstIndex - 1, log.termAt(log.firstIndex - 1));
  for (let index = log.firstIndex; index <= log.lastIndex; index++) {
    positions.append(log.termAt(index), log.sizeAt(index));
  }
  return new Raft(
    {
      id: membership.self.server,
      readConfiguration,
      heartbeatTicks: Math.max(1, Math.round(heartbeatMs / TICK_MS)),
      electionTicks: Math.max(2, Math.round(electionTimeoutMs / TICK_MS)),
      firstTerm: hardState.currentTerm === 0 ? 0 : Math.trunc(clock.timeOfDayMs()),
      seed: random.identifier(),
      ...DEFAULT_LIMITS,
    },
    // Raise the commit index to the applied index. Applied entries are committed, even if the log's
    // saved index is older.
    { ...hardState, commitIndex: Math.max(hardState.commitIndex, machine.appliedIndex) },
    positions,
    configurationsOf(membership, log),
  );
}

/** Returns the latest configuration that is known to be committed, followed by the later ones in the log. */
function configurationsOf({ cluster }: Membership, log: Log): ConfigurationEntry[] {
  const base = { index: cluster.index, data: encodeConfiguration(cluster) };
  return [base, ...log.recovered.configurations.filter(({ index }) => index > base.index)];
}
