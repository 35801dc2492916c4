/** Replays the log of a data directory without a server, so that no leader appends entries of its own. */
import { join } from "node:path";
import { realRandom } from "../../../../src/kv/front/real-ports.ts";
import { KV_HISTORY_BYTES } from "../../../../src/kv/gen/kv.ts";
import { Log } from "../../../../src/kv/native/log/log.ts";
import { LOG_DIRECTORY, STORE_FILE } from "../../../../src/kv/native/process/directory-copy.ts";
import { RealDisk } from "../../../../src/kv/native/process/real-disk.ts";
import { LEASES_LIMIT, limitOf, SESSION_LIMITS } from "../../../../src/kv/native/state/limits.ts";
import { openStateMachine } from "../../../../src/kv/native/state/open-state-machine.ts";
import type { StateMachine } from "../../../../src/kv/native/state/state-machine.ts";
import { LmdbRecordStore } from "../../../../src/kv/native/store/lmdb/lmdb-record-store.ts";
import { contentOf } from "../../../kv/native/store/store-model.ts";

/** The limits of a server that was recorded with smaller limits than its release has. */
export interface SmallLimits {
  readonly sessions?: number;
  readonly leases?: number;
}

/** The state after the last entry of a log. */
export interface Replayed {
  readonly checkpointIndex: number;
  readonly appliedIndex: number;
  readonly featureLevel: number;
  readonly revision: number;
  readonly storeHash: number;
  /** The hashes that the members of a cluster compare. */
  readonly stateHash: readonly number[];
  readonly keys: readonly string[];
  readonly sessions: number;
  /** The log time of the oldest time mark, or null if there is no mark. */
  readonly firstMarkMs: number | null;
  /** The revision from which the store knows whether a replaced value had a lease. */
  readonly leaseHistoryFrom: number;
  /** The limit on the size of history, or null if there is no limit. */
  readonly historyBytes: number | null;
}

/** The contents of the JSON file of a recorded log. */
export interface RecordedLog {
  readonly limits?: SmallLimits;
  /** True if the cluster has permissions, and the user `admin` administers it. */
  readonly isCertified?: boolean;
  readonly replayed: Replayed;
}

export async function replay(dataDir: string, limits: SmallLimits = {}): Promise<Replayed> {
  const disk = await RealDisk.open(join(dataDir, LOG_DIRECTORY));
  const log = await Log.open(disk, { random: realRandom, reach: null, isExpected: true });
  const records = await LmdbRecordStore.open(join(dataDir, STORE_FILE));
  try {
    const sessions = { ...SESSION_LIMITS, sessions: limits.sessions ?? SESSION_LIMITS.sessions };
    const machine = openStateMachine(records, { sessions });
    if (limits.leases !== undefined) leaveRoomForLeases(machine, limits.leases);
    const checkpointIndex = machine.appliedIndex;
    while (machine.appliedIndex < log.lastIndex)
      for (const run of await log.entriesFrom(machine.appliedIndex + 1, log.lastIndex, 1 << 20))
        for (let index = run.firstIndex; index <= run.lastIndex; index++) machine.apply(run, index);
    return { checkpointIndex, ...stateOf(machine) };
  } finally {
    await records.close();
    await log.close();
    await disk.close();
  }
}

/** The limit on leases is a constant, so this makes the table report that all other leases are taken. */
function leaveRoomForLeases({ leases }: StateMachine, room: number): void {
  const realSize = (): number => Reflect.get(Object.getPrototypeOf(leases), "size", leases);
  Object.defineProperty(leases, "size", { get: () => realSize() + LEASES_LIMIT - room });
}

function stateOf(machine: StateMachine): Omit<Replayed, "checkpointIndex"> {
  const { appliedIndex, featureLevel, revision, store } = machine;
  const historyBytes = limitOf(machine, KV_HISTORY_BYTES);
  return {
    appliedIndex,
    featureLevel,
    revision,
    storeHash: store.hash,
    stateHash: machine.states.at(appliedIndex)!,
    keys: contentOf(store)[0]!.map((pair) => pair!.key),
    sessions: machine.sessions.size,
    firstMarkMs: machine.settings.knownSinceMs ?? null,
    leaseHistoryFrom: machine.sections.leaseHistory.completeFrom,
    historyBytes: Number.isFinite(historyBytes) ? historyBytes : null,
  };
}
