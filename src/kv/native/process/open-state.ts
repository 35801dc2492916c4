import { allAtOnce, stepByStep } from "../../../base/steps.ts";
import { LogGoneError } from "../log/errors.ts";
import type { Log } from "../log/log.ts";
import type { LogOpening } from "../log/log-options.ts";
import type { DirectoryIdentity } from "../members/identity.ts";
import { openingStateMachine, type StateLimits } from "../state/open-state-machine.ts";
import type { StateMachine } from "../state/state-machine.ts";
import type { RecordStore } from "../store/format/record-store.ts";
import type { KeyImage } from "../store/index/key-image.ts";
import {
  hasIncompleteEnd,
  logMissing,
  type NewBeginning,
  newBeginning,
  requireConsistent,
} from "./consistency.ts";

/** The opened log, store and state machine of a data directory. */
export interface OpenState {
  readonly identity: DirectoryIdentity;
  readonly log: Log;
  readonly records: RecordStore;
  readonly machine: StateMachine;
  /** Why the log had to be restarted at the store's position, or null if it was not. */
  readonly beganAnew: NewBeginning["reason"] | null;
  /** Whether entries that had been durable are missing from the end of the log. */
  readonly hasLostEnd: boolean;
}

export interface StateParts {
  readonly identity: DirectoryIdentity;
  /** Saves and returns the identity to use after the end of the log was lost. The log is repaired only afterwards. */
  readonly renew: () => Promise<DirectoryIdentity>;
  readonly openLog: (how?: LogOpening) => Promise<Log>;
  readonly openRecords: () => Promise<RecordStore>;
  /** Loads the saved key index, if there is one. By default, the index is rebuilt from the records. */
  readonly openImage?: () => Promise<KeyImage | undefined>;
  /** The path of the data directory, for error messages. */
  readonly dataDir: string;
  readonly limits?: StateLimits;
  /**
   * Yields to the event loop, so that health probes are answered during recovery. By default, recovery does not yield.
   */
  readonly pause?: () => Promise<void>;
}

/**
 * Opens the log and the state machine of a data directory, and checks that they match. After a failure, everything that
 * was already opened is closed again.
 * @throws KvServerError `DAMAGED`
 * @throws LogDamagedError, StoreDamagedError, StoreTooLargeError, or a file system error
 */
export async function openState(parts: StateParts): Promise<OpenState> {
  const { openLog, openRecords, dataDir } = parts;
  const isExpected = parts.identity.cluster !== null;
  let log: Log | null = await openLog({ reach: null, isExpected }).catch((error: unknown) => {
    throw error instanceof LogGoneError ? logMissing(dataDir) : error;
  });
  let records: RecordStore | null = null;
  try {
    records = await openRecords();
    const image = await parts.openImage?.();
    const opening = openingStateMachine(records, parts.limits, image);
    const machine = parts.pause === undefined ? allAtOnce(opening) : await stepByStep(opening, parts.pause);
    const beginning = newBeginning(log, machine);
    const hasLostEnd = log.recovered.hasLostEnd || beginning?.reason === "lostTail";
    const identity = hasLostEnd ? await parts.renew() : parts.identity;
    if (beginning !== null || hasIncompleteEnd(log)) {
      const before: Log = log;
      log = null;
      await before.close();
      log = await openLog(beginning === null ? {} : { reach: beginning.reach });
    }
    requireConsistent(identity, log, machine, dataDir);
    return { identity, log, records, machine, beganAnew: beginning?.reason ?? null, hasLostEnd };
  } catch (error) {
    await records?.close();
    await log?.close();
    throw error;
  }
}
