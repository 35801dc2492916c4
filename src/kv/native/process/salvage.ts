/**
 * Recovers the content of a data directory as a backup, without starting its server.
 * Tested in `test/cli/kv-server/examine.test.ts` and `test/system/e2e/assertions.test.ts`.
 */

import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { closing } from "../../../base/closing.ts";
import { stepByStep } from "../../../base/steps.ts";
import type { LogIndex } from "../../../raft/index.ts";
import { nextTurn, realRandom } from "../../front/real-ports.ts";
import { InvariantError } from "../../platform/invariant.ts";
import { KvServerError } from "../../platform/server-error.ts";
import { FEATURE_LEVEL } from "../../protocol/feature-level.ts";
import type { Compatibility } from "../../protocol/releases.ts";
import { snapshotFileAt } from "../../snapshot-file/file-on-disk.ts";
import { SnapshotFileWriter } from "../../snapshot-file/writer.ts";
import { LogDamagedError } from "../log/errors.ts";
import { Log } from "../log/log.ts";
import { foundingCluster } from "../members/cluster.ts";
import { type DirectoryIdentity, readIdentity } from "../members/identity.ts";
import { EntryError } from "../state/entry-error.ts";
import { openingStateMachine } from "../state/open-state-machine.ts";
import type { StateMachine } from "../state/state-machine.ts";
import { StoreDamagedError } from "../store/format/errors.ts";
import { LmdbRecordStore } from "../store/lmdb/lmdb-record-store.ts";
import type { OutgoingSnapshot } from "../store/outgoing-snapshot.ts";
import { copyDataDirectory, IDENTITY_FILE, LOG_DIRECTORY, STORE_FILE } from "./directory-copy.ts";
import { describeLostEntries } from "./lost-entries.ts";
import { type OpenState, openState } from "./open-state.ts";
import { RealDisk } from "./real-disk.ts";
import type { Survivor } from "./restore.ts";

const PIECE_ITEMS = 1000;
const PIECE_BYTES = 1 << 20;
const CHECKPOINT_BYTES = 16 << 20;

/** Replaces a lost identity file. No real server or cluster has the id 0. */
const UNKNOWN_IDENTITY: DirectoryIdentity = {
  server: 0,
  incarnation: 0,
  address: "",
  cluster: foundingCluster(0, []),
};

/** What a data directory holds once its whole log is applied. */
export interface SurvivorSummary {
  readonly server: number;
  readonly cluster: number;
  /** The term of the last log entry. */
  readonly lastTerm: number;
  readonly lastIndex: number;
  readonly revision: number;
  readonly keys: number;
  readonly compatibility: Compatibility;
  /** Messages about damage that was found, and about writes that may be missing. */
  readonly warnings: readonly string[];
}

/** The state that was recovered from a copy of a data directory. */
interface Recovered extends Pick<SurvivorSummary, "warnings"> {
  readonly machine: StateMachine;
}

/** A log entry that a bug prevents from being applied. */
interface FailedEntry {
  readonly index: LogIndex;
  readonly error: Error;
}

/** Receives the content of a snapshot file, which is produced as it is read. */
type Save = (chunks: Iterable<Uint8Array>) => Promise<void>;

function lostEndWarning(directory: string): string {
  return `the end of the log in ${directory} is lost, so acknowledged writes may be missing; check whether another server or a backup has a newer log`;
}

function tornEndWarning(directory: string, bytes: number): string {
  return `ignored an incomplete or damaged record (${bytes} bytes) at the end of the log in ${directory}; this is normal after a crash, but if the disk damaged the record, acknowledged writes may be missing`;
}

function unknownIdentityWarning(directory: string): string {
  return `${join(directory, IDENTITY_FILE)} is damaged or missing, so the server and cluster ids are shown as 0; check that the directory belongs to the right cluster`;
}

/**
 * Returns a restore source that reads the surviving server's data directory at `path`.
 * @param dataDir the new server's data directory, which holds the temporary copies
 */
export function survivorAt(path: string, dataDir: string, warn: (message: string) => void): Survivor {
  const file = join(dataDir, "salvaged.tmp");
  return {
    path,
    async name(): Promise<string> {
      await using disk = closing(await RealDisk.open(path));
      const identity = await readIdentity(disk);
      return `${identity?.cluster?.id}/${identity?.server}`;
    },
    salvage: (use) =>
      salvage(path, join(dataDir, "salvaging.tmp"), (chunks) => writeFile(file, chunks, { mode: 0o600 }))
        .then(({ warnings }) => {
          for (const warning of warnings) warn(warning);
          return use({ ...snapshotFileAt(file), path });
        })
        .finally(() => rm(file, { force: true })),
  };
}

/**
 * Creates a snapshot file from the data directory of a server whose cluster is lost. It applies the whole log,
 * including entries not known to be committed, because those may have been acknowledged to clients. The directory is
 * only read, and its server may be running.
 * @param scratch a directory for a temporary copy, which is removed afterwards
 * @param save is called again if the store turns out to be damaged while it is read. Omit it to get only the summary.
 * @param acceptLoss use the store alone if the log is damaged or missing, stop before an entry that cannot be applied,
 *   and continue without a valid identity file
 * @throws KvServerError, and the errors of `openState`
 */
export async function salvage(
  directory: string,
  scratch: string,
  save: Save | undefined,
  acceptLoss: boolean = false,
): Promise<SurvivorSummary> {
  try {
    await copyDataDirectory(directory, scratch);
    return await salvageCopy(directory, scratch, save, acceptLoss);
  } catch (error) {
    if (!(error instanceof StoreDamagedError)) throw error;
    // The store is damaged, so rebuild it from the log. Copy the directory again, because the first attempt may have
    // changed the copied log.
    await copyDataDirectory(directory, scratch);
    await rm(join(scratch, STORE_FILE), { force: true });
    const summary = await salvageCopy(directory, scratch, save, acceptLoss).catch((retryError: unknown) => {
      const lacksLog = retryError instanceof KvServerError && retryError.code !== "INTERNAL";
      throw lacksLog || isLogUnusable(retryError) ? error : retryError;
    });
    const warning = `the store in ${directory} is damaged, so the data was rebuilt from the log`;
    return { ...summary, warnings: [warning, ...summary.warnings] };
  } finally {
    await rm(scratch, { recursive: true, force: true });
  }
}

/**
 * Writes a snapshot from the copy of a data directory. A missing store is rebuilt from the log. `openState` checks that
 * the log is complete.
 */
async function salvageCopy(
  directory: string,
  scratch: string,
  save: Save | undefined,
  acceptLoss: boolean,
): Promise<SurvivorSummary> {
  await using opened = new AsyncDisposableStack();
  const identity = await recoverIdentity(directory, scratch, acceptLoss);
  const { machine, warnings } = await recoverAll(directory, scratch, identity, acceptLoss, opened).catch(
    (error: unknown) => {
      if (acceptLoss && isLogUnusable(error)) return recoverStore(directory, scratch, opened);
      throw error;
    },
  );
  if (machine.appliedIndex === 0 || identity.cluster === null)
    throw new KvServerError(
      "USAGE",
      `${directory} has no data: its server ${identity.cluster === null ? "has never been part of a cluster" : "has not received its cluster's data yet"}`,
    );
  const { store, compatibility } = machine;
  // Remove all compacted history first, so that all copies of one data directory produce the same snapshot file.
  while (store.reclaimer.isToBeCleaned) await store.reclaimer.clean();
  if (save !== undefined) await save(snapshotChunks((await store.openSnapshot())!, identity.cluster.id));
  return {
    server: identity.server,
    cluster: identity.cluster.id,
    lastTerm: machine.appliedTerm,
    lastIndex: machine.appliedIndex,
    revision: machine.revision,
    keys: store.keyCount,
    compatibility,
    warnings: identity === UNKNOWN_IDENTITY ? [unknownIdentityWarning(directory), ...warnings] : warnings,
  };
}

async function recoverIdentity(
  directory: string,
  scratch: string,
  acceptLoss: boolean,
): Promise<DirectoryIdentity> {
  await using disk = closing(await RealDisk.open(scratch));
  try {
    const identity = await readIdentity(disk);
    if (identity !== undefined) return identity;
  } catch (error) {
    if (!(error instanceof KvServerError && error.code === "DAMAGED")) throw error;
  }
  if (acceptLoss) return UNKNOWN_IDENTITY;
  throw new KvServerError(
    "DAMAGED",
    `${join(directory, IDENTITY_FILE)} is damaged or missing, so the cluster is unknown; add --accept-loss to read the log and the store without that file`,
  );
}

/** Whether `openState` failed because the log is damaged, is missing or does not match the store. */
function isLogUnusable(error: unknown): boolean {
  return error instanceof LogDamagedError || (error instanceof KvServerError && error.code === "DAMAGED");
}

async function recoverAll(
  directory: string,
  scratch: string,
  identity: DirectoryIdentity,
  acceptLoss: boolean,
  opened: AsyncDisposableStack,
): Promise<Recovered> {
  const logDisk = await RealDisk.open(join(scratch, LOG_DIRECTORY));
  opened.defer(() => logDisk.close());
  const state = await openState({
    identity,
    renew: async () => identity,
    openLog: (how) => Log.open(logDisk, { random: realRandom, ...how }),
    openRecords: () => LmdbRecordStore.open(join(scratch, STORE_FILE)),
    dataDir: directory,
    pause: nextTurn,
  });
  opened.defer(() => state.log.close());
  opened.defer(() => state.records.close());
  const { machine, warnings } = await applyLog(state, acceptLoss);
  const { tornBytes } = state.log.recovered;
  if (state.hasLostEnd || identity.former !== undefined)
    return { machine, warnings: [...warnings, lostEndWarning(directory)] };
  return {
    machine,
    warnings: tornBytes > 0 ? [...warnings, tornEndWarning(directory, tornBytes)] : warnings,
  };
}

/** Applies the whole log or, with `acceptLoss`, all entries before the first that fails. */
async function applyLog({ log, records, machine }: OpenState, acceptLoss: boolean): Promise<Recovered> {
  const failed = await applyThrough(log, machine, log.lastIndex);
  if (failed === undefined) return { machine, warnings: [] };
  const { index, error } = failed;
  const lost = await describeLostEntries(log, index);
  if (!acceptLoss)
    throw new KvServerError(
      "INTERNAL",
      `${error.message}; --salvage with --accept-loss keeps everything before that entry, and loses ${lost}`,
      error,
    );
  // The entry may be partly applied, so start again from the last checkpoint.
  const earlier = await stepByStep(openingStateMachine(records), nextTurn);
  const failedAgain = await applyThrough(log, earlier, index - 1);
  if (failedAgain !== undefined) throw failedAgain.error;
  const warning = `${error.message}; the result has everything up to revision ${earlier.revision}, and lacks ${lost}`;
  return { machine: earlier, warnings: [warning] };
}

async function recoverStore(
  directory: string,
  scratch: string,
  opened: AsyncDisposableStack,
): Promise<Recovered> {
  const records = await LmdbRecordStore.open(join(scratch, STORE_FILE));
  opened.defer(() => records.close());
  const machine = await stepByStep(openingStateMachine(records), nextTurn);
  requireKnownLevel(machine);
  if (machine.appliedIndex === 0)
    throw new KvServerError(
      "DAMAGED",
      `the log in ${directory} is unusable, and the store has no checkpoint; use another survivor or a backup`,
    );
  const warning = `the log in ${directory} is unusable, so only the store was read; any writes after entry ${machine.appliedIndex} are missing`;
  return { machine, warnings: [warning] };
}

function requireKnownLevel({ featureLevel }: StateMachine): void {
  if (featureLevel > FEATURE_LEVEL)
    throw new KvServerError(
      "USAGE",
      "the directory was written by a later version; use that version to restore it",
    );
}

/** Applies the log up to `lastIndex`, and writes a checkpoint. If an entry fails, `machine` is unusable. */
async function applyThrough(
  log: Log,
  machine: StateMachine,
  lastIndex: LogIndex,
): Promise<FailedEntry | undefined> {
  const { store } = machine;
  const checkpoint = (): Promise<void> => {
    const { appliedIndex, appliedTerm, logTimeMs, sections } = machine;
    return store.checkpoint({ logId: log.id, appliedIndex, appliedTerm, logTimeMs }, sections.takeChanges());
  };
  while (machine.appliedIndex < lastIndex) {
    for (const run of await log.entriesFrom(machine.appliedIndex + 1, lastIndex, PIECE_BYTES))
      for (
        let index = run.firstIndex;
        index <= run.lastIndex && machine.featureLevel <= FEATURE_LEVEL;
        index++
      )
        try {
          machine.apply(run, index);
        } catch (error) {
          if (error instanceof InvariantError || error instanceof EntryError) return { index, error };
          throw error;
        }
    requireKnownLevel(machine);
    if (store.uncheckpointedBytes >= CHECKPOINT_BYTES) await checkpoint();
  }
  if (machine.appliedIndex > 0) await checkpoint();
  return undefined;
}

function* snapshotChunks(snapshot: OutgoingSnapshot, cluster: number): Generator<Uint8Array> {
  const { position, missing } = snapshot;
  const writer = new SnapshotFileWriter({ ...position, cluster, missing });
  const { tally } = writer;
  yield writer.header();
  while (!tally.hasAllStateItems)
    yield writer.items(snapshot.stateItemsFrom(tally.stateItems, PIECE_ITEMS, PIECE_BYTES));
  while (!tally.isComplete)
    yield writer.items(snapshot.recordsFrom(tally.revision + 1, PIECE_ITEMS, PIECE_BYTES));
  yield writer.end();
}
