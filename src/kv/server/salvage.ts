import { statSync } from "node:fs";
import { copyFile, cp, mkdir, rm, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { stepByStep } from "../../base/steps.ts";
import { errnoOf } from "../../base/system-error.ts";
import { KvServerError } from "../errors.ts";
import { FEATURE_LEVEL } from "../feature-level.ts";
import { nextTurn, realRandom } from "../front/real-ports.ts";
import { LogDamagedError } from "../log/errors.ts";
import { Log } from "../log/log.ts";
import { type Identity, readIdentity } from "../members/identity.ts";
import { SnapshotFileWriter } from "../snapshot-file/writer.ts";
import { openingStateMachine } from "../state/open-state-machine.ts";
import type { StateMachine } from "../state/state-machine.ts";
import { LmdbRecordStore } from "../store/lmdb/lmdb-record-store.ts";
import type { OutgoingSnapshot } from "../store/outgoing-snapshot.ts";
import { snapshotFileAt } from "./file-on-disk.ts";
import { type OpenState, openState } from "./open-state.ts";
import { RealDisk } from "./real-disk.ts";
import type { Survivor } from "./restore.ts";

export const LOG_DIRECTORY = "log";
export const STORE_FILE = "store.mdb";

const COPY_TRIES = 5;
const PIECE_ITEMS = 1000;
const PIECE_BYTES = 1 << 20;
const CHECKPOINT_BYTES = 16 << 20;

/** What a data directory holds once its whole log is applied. */
export interface SurvivorSummary {
  readonly server: number;
  readonly cluster: number;
  /** The term of the last log entry. */
  readonly lastTerm: number;
  readonly lastIndex: number;
  readonly revision: number;
  readonly keys: number;
  /** The disk has lost entries that it had synced. */
  readonly hasLostEnd: boolean;
  /** The log was unusable, so the data ends at the store's last checkpoint. */
  readonly isStoreOnly: boolean;
}

/** The state that was recovered from a copy of a data directory. */
interface Recovered extends Pick<SurvivorSummary, "hasLostEnd" | "isStoreOnly"> {
  readonly machine: StateMachine;
}

/** Cleanup steps, which run in reverse order. */
type Undo = (() => Promise<void>)[];

export function lostEndWarning(directory: string): string {
  return `the end of the log in ${directory} is lost, so acknowledged writes may be missing; check whether another server or a backup has a newer log`;
}

/** @param dataDir  of the new server, where there is room for the copies */
export function survivorAt(path: string, dataDir: string, warn: (message: string) => void): Survivor {
  const file = join(dataDir, "salvaged.tmp");
  return {
    path,
    async name(): Promise<string> {
      const disk = await RealDisk.open(path);
      const identity = await readIdentity(disk).finally(() => disk.close());
      return `${identity?.cluster?.id}/${identity?.server}`;
    },
    salvage: (use) =>
      salvage(path, join(dataDir, "salvaging.tmp"), (chunks) => writeFile(file, chunks, { mode: 0o600 }))
        .then(({ hasLostEnd }) => {
          if (hasLostEnd) warn(lostEndWarning(path));
          return use({ ...snapshotFileAt(file), path });
        })
        .finally(() => rm(file, { force: true })),
  };
}

/**
 * Makes a snapshot file of the data directory of a server that has outlived its cluster. It has all of the log, also the
 * entries that the server does not know to be committed: clients may have been told that they are. The directory is only
 * read, and its server may run.
 *
 * @param scratch  a directory for a copy, which is removed again
 * @param save  receives the content of the file, which is produced as it is read
 * @param acceptLoss  use the store alone if the log is damaged or missing
 * @throws KvServerError, and as `openState`
 */
export async function salvage(
  directory: string,
  scratch: string,
  save: (chunks: Iterable<Uint8Array>) => Promise<void>,
  acceptLoss: boolean = false,
): Promise<SurvivorSummary> {
  const undo: Undo = [() => rm(scratch, { recursive: true, force: true })];
  try {
    await copyAtRest(directory, scratch);
    const disk = await RealDisk.open(scratch);
    undo.push(() => disk.close());
    const identity = (await readIdentity(disk))!;
    const { machine, hasLostEnd, isStoreOnly } = await recoverAll(directory, scratch, identity, undo).catch(
      (error: unknown) => {
        if (acceptLoss && isLogUnusable(error)) return recoverStore(directory, scratch, undo);
        throw error;
      },
    );
    if (machine.appliedIndex === 0 || identity.cluster === null)
      throw new KvServerError(
        "USAGE",
        `${directory} has no data: its server ${identity.cluster === null ? "has never been part of a cluster" : "has not received its cluster's data yet"}`,
      );
    const { store } = machine;
    // After cleaning, all copies of one directory produce the same file.
    while (store.reclaimer.isToBeCleaned) await store.reclaimer.clean();
    await save(snapshotChunks((await store.openSnapshot())!, identity.cluster.id));
    return {
      server: identity.server,
      cluster: identity.cluster.id,
      lastTerm: machine.appliedTerm,
      lastIndex: machine.appliedIndex,
      revision: machine.revision,
      keys: store.keyCount,
      hasLostEnd: hasLostEnd || identity.former !== undefined,
      isStoreOnly,
    };
  } finally {
    for (const step of undo.reverse()) await step();
  }
}

/** Whether `openState` failed because the log is damaged, is missing or does not match the store. */
function isLogUnusable(error: unknown): boolean {
  return error instanceof LogDamagedError || (error instanceof KvServerError && error.code === "DAMAGED");
}

async function recoverAll(
  directory: string,
  scratch: string,
  identity: Identity,
  undo: Undo,
): Promise<Recovered> {
  const logDisk = await RealDisk.open(join(scratch, LOG_DIRECTORY));
  undo.push(() => logDisk.close());
  const state = await openState({
    identity,
    renew: async () => identity,
    openLog: (how) => Log.open(logDisk, { random: realRandom, ...how }),
    openRecords: () => LmdbRecordStore.open(join(scratch, STORE_FILE)),
    dataDir: directory,
    pause: nextTurn,
  });
  undo.push(
    () => state.log.close(),
    () => state.records.close(),
  );
  await applyAll(state);
  return { machine: state.machine, hasLostEnd: state.hasLostEnd, isStoreOnly: false };
}

async function recoverStore(directory: string, scratch: string, undo: Undo): Promise<Recovered> {
  const records = await LmdbRecordStore.open(join(scratch, STORE_FILE));
  undo.push(() => records.close());
  const machine = await stepByStep(openingStateMachine(records), nextTurn);
  requireKnownLevel(machine);
  if (machine.appliedIndex === 0)
    throw new KvServerError(
      "DAMAGED",
      `the log in ${directory} is unusable, and the store has no checkpoint; use another survivor or a backup`,
    );
  return { machine, hasLostEnd: false, isStoreOnly: true };
}

function requireKnownLevel({ featureLevel }: StateMachine): void {
  if (featureLevel > FEATURE_LEVEL)
    throw new KvServerError(
      "USAGE",
      "the directory was written by a later version; use that version to restore it",
    );
}

/** A server without a majority writes next to nothing. */
async function copyAtRest(directory: string, scratch: string): Promise<void> {
  const store = join(directory, STORE_FILE);
  const changedAt = (): bigint | undefined =>
    statSync(store, { bigint: true, throwIfNoEntry: false })?.mtimeNs;
  for (let tries = 0; tries < COPY_TRIES; tries++) {
    await rm(scratch, { recursive: true, force: true });
    await mkdir(scratch, { mode: 0o700 });
    const before = changedAt();
    // A missing store is rebuilt from the log. `openState` checks that the log is complete.
    if (before !== undefined) await copyFile(store, join(scratch, STORE_FILE));
    await copyFile(join(directory, "identity.json"), join(scratch, "identity.json"));
    await copyLog(join(directory, LOG_DIRECTORY), join(scratch, LOG_DIRECTORY));
    if (changedAt() === before) return;
  }
  throw new KvServerError(
    "USAGE",
    `a running server is still writing to ${directory}; stop it, or use kv_client snapshot save`,
  );
}

/** A missing directory is copied as an empty one, which `openState` reports as a missing log. */
async function copyLog(from: string, to: string): Promise<void> {
  try {
    await stat(from);
  } catch (error) {
    if (errnoOf(error) === "ENOENT") return mkdir(to);
    throw error;
  }
  await cp(from, to, { recursive: true, dereference: true });
}

async function applyAll({ log, machine }: OpenState): Promise<void> {
  const { store } = machine;
  const checkpoint = (): Promise<void> => {
    const { appliedIndex, appliedTerm, logTimeMs, sections } = machine;
    return store.checkpoint({ logId: log.id, appliedIndex, appliedTerm, logTimeMs }, sections.takeChanges());
  };
  while (machine.appliedIndex < log.lastIndex) {
    for (const run of await log.entriesFrom(machine.appliedIndex + 1, log.lastIndex, PIECE_BYTES))
      for (
        let index = run.firstIndex;
        index <= run.lastIndex && machine.featureLevel <= FEATURE_LEVEL;
        index++
      )
        machine.apply(run, index);
    requireKnownLevel(machine);
    if (store.uncheckpointedBytes >= CHECKPOINT_BYTES) await checkpoint();
  }
  if (machine.appliedIndex > 0) await checkpoint();
}

function* snapshotChunks(snapshot: OutgoingSnapshot, cluster: number): Generator<Uint8Array> {
  const { position, missing } = snapshot;
  const writer = new SnapshotFileWriter({ ...position, cluster, missing });
  const { tally } = writer;
  yield writer.header();
  while (!tally.hasAllSessions)
    yield writer.items(snapshot.sessionsFrom(tally.sessions, PIECE_ITEMS, PIECE_BYTES));
  while (!tally.isComplete)
    yield writer.items(snapshot.recordsFrom(tally.revision + 1, PIECE_ITEMS, PIECE_BYTES));
  yield writer.end();
}
