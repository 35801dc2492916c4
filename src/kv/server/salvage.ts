import { copyFile, cp, mkdir, rm, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { KvServerError } from "../errors.ts";
import { FEATURE_LEVEL } from "../feature-level.ts";
import { nextTurn, realRandom } from "../front/real-ports.ts";
import { Log } from "../log/log.ts";
import { readIdentity } from "../members/identity.ts";
import { SnapshotFileWriter } from "../snapshot-file/writer.ts";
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
}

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
 * @throws KvServerError, and as `openState`
 */
export async function salvage(
  directory: string,
  scratch: string,
  save: (chunks: Iterable<Uint8Array>) => Promise<void>,
): Promise<SurvivorSummary> {
  const undo: (() => Promise<void>)[] = [() => rm(scratch, { recursive: true, force: true })];
  try {
    await copyAtRest(directory, scratch);
    const disk = await RealDisk.open(scratch);
    undo.push(() => disk.close());
    const logDisk = await RealDisk.open(join(scratch, LOG_DIRECTORY));
    undo.push(() => logDisk.close());
    const identity = (await readIdentity(disk))!;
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
    const snapshot = await applyAll(state);
    if (snapshot === null || identity.cluster === null)
      throw new KvServerError(
        "USAGE",
        `${directory} has no data: its server has never been part of a cluster`,
      );
    await save(snapshotChunks(snapshot, identity.cluster.id));
    const { log, machine } = state;
    return {
      server: identity.server,
      cluster: identity.cluster.id,
      lastTerm: log.termAt(log.lastIndex),
      lastIndex: log.lastIndex,
      revision: machine.revision,
      keys: machine.store.keyCount,
      hasLostEnd: state.hasLostEnd || identity.former !== undefined,
    };
  } finally {
    for (const step of undo.reverse()) await step();
  }
}

/** A server without a majority writes next to nothing. */
async function copyAtRest(directory: string, scratch: string): Promise<void> {
  const store = join(directory, STORE_FILE);
  const changedAt = async (): Promise<bigint> => (await stat(store, { bigint: true })).mtimeNs;
  for (let tries = 0; tries < COPY_TRIES; tries++) {
    await rm(scratch, { recursive: true, force: true });
    await mkdir(scratch, { mode: 0o700 });
    const before = await changedAt();
    for (const name of [STORE_FILE, "identity.json"])
      await copyFile(join(directory, name), join(scratch, name));
    await cp(join(directory, LOG_DIRECTORY), join(scratch, LOG_DIRECTORY), {
      recursive: true,
      dereference: true,
    });
    if ((await changedAt()) === before) return;
  }
  throw new KvServerError(
    "USAGE",
    `a running server is still writing to ${directory}; stop it, or use kv_client snapshot save`,
  );
}

async function applyAll({ log, machine }: OpenState): Promise<OutgoingSnapshot | null> {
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
    if (machine.featureLevel > FEATURE_LEVEL)
      throw new KvServerError(
        "USAGE",
        "the directory was written by a later version; use that version to restore it",
      );
    if (store.uncheckpointedBytes >= CHECKPOINT_BYTES) await checkpoint();
  }
  if (machine.appliedIndex === 0) return null;
  await checkpoint();
  // Then copies of one directory come to the same file.
  while (store.reclaimer.isToBeCleaned) await store.reclaimer.clean();
  return store.openSnapshot();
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
