import { allAtOnce, stepByStep } from "../../../base/steps.ts";
import { LogGoneError } from "../log/errors.ts";
import type { Log } from "../log/log.ts";
import type { LogOpening } from "../log/log-options.ts";
import type { Identity } from "../members/identity.ts";
import { openingStateMachine, type StateLimits } from "../state/open-state-machine.ts";
import type { StateMachine } from "../state/state-machine.ts";
import type { RecordStore } from "../store/format/record-store.ts";
import type { KeyImage } from "../store/index/key-image.ts";
import { isCutShort, logMissing, type NewBeginning, newBeginning, requireConsistent } from "./consistency.ts";

/** What the log and the store of a data directory come to. */
export interface OpenState {
  readonly identity: Identity;
  readonly log: Log;
  readonly records: RecordStore;
  readonly machine: StateMachine;
  /** Why the log had to restart after the store; null: it did not. */
  readonly beganAnew: NewBeginning["reason"] | null;
  /** The log has lost what was durable once, at its end. */
  readonly hasLostEnd: boolean;
}

export interface StateParts {
  readonly identity: Identity;
  /**
   * The identity that the directory has when it has lost the end of its log. That is repaired only when this
   * resolves.
   */
  readonly renew: () => Promise<Identity>;
  readonly openLog: (how?: LogOpening) => Promise<Log>;
  readonly openRecords: () => Promise<RecordStore>;
  /** Of the key index. Default: there is none. */
  readonly openImage?: () => Promise<KeyImage | undefined>;
  /** For messages to people. */
  readonly dataDir: string;
  readonly limits?: StateLimits;
  /** Lets probes be answered meanwhile. Default: nothing else happens. */
  readonly pause?: () => Promise<void>;
}

/**
 * Opens the log and the state machine of a data directory, which must belong together; what was opened before
 * a failure is closed again.
 *
 * @throws KvServerError `DAMAGED`
 * @throws LogDamagedError, StoreDamagedError, StoreTooLargeError, or what the disk says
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
    const hasLostEnd = log.recovered.isShort || beginning?.reason === "lostTail";
    const identity = hasLostEnd ? await parts.renew() : parts.identity;
    if (beginning !== null || isCutShort(log)) {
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
