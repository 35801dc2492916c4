import { join } from "node:path";
import { realRandom } from "../../../src/kv/front/real-ports.ts";
import { Log } from "../../../src/kv/native/log/log.ts";
import { loadIdentity, renewIdentity } from "../../../src/kv/native/members/identity.ts";
import { type OpenState, openState } from "../../../src/kv/native/process/open-state.ts";
import { RealDisk } from "../../../src/kv/native/process/real-disk.ts";
import { LmdbRecordStore } from "../../../src/kv/native/store/lmdb/lmdb-record-store.ts";
import type { Entry } from "../../../src/raft/index.ts";
import { entriesIn } from "../../support/entries.ts";

/** Whose a data directory is, as the flags of the server say it. */
export interface ServerName {
  readonly id: number;
  readonly address: string;
}

/** The state of a stopped server, opened as the server does it but for the port and the lock. */
export async function withOpened<T>(
  dataDir: string,
  { id, address }: ServerName,
  use: (state: OpenState) => Promise<T>,
): Promise<T> {
  const disk = await RealDisk.open(dataDir);
  const logDisk = await RealDisk.open(join(dataDir, "log"));
  try {
    const identity = await loadIdentity(disk, realRandom, id, address);
    const state = await openState({
      identity,
      renew: () => renewIdentity(disk, realRandom, identity),
      openLog: (how) => Log.open(logDisk, { random: realRandom, ...how }),
      openRecords: () => LmdbRecordStore.open(join(dataDir, "store.mdb")),
      dataDir,
    });
    try {
      return await use(state);
    } finally {
      await state.records.close();
      await state.log.close();
    }
  } finally {
    await logDisk.close();
    await disk.close();
  }
}

/** All entries from `firstIndex` on. */
export async function entriesOf(log: Log, firstIndex: number): Promise<Entry[]> {
  const entries: Entry[] = [];
  while (firstIndex + entries.length <= log.lastIndex) {
    entries.push(...entriesIn(await log.entriesFrom(firstIndex + entries.length, log.lastIndex, 1 << 20)));
  }
  return entries;
}
