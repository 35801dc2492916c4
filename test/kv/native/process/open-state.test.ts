/** What a data directory comes to when the last start was cut short, too. */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { Log } from "../../../../src/kv/native/log/log.ts";
import type { DirectoryIdentity } from "../../../../src/kv/native/members/identity.ts";
import { type OpenState, openState } from "../../../../src/kv/native/process/open-state.ts";
import { openStateMachine } from "../../../../src/kv/native/state/open-state-machine.ts";
import { EntryKind, EntryRun } from "../../../../src/raft/index.ts";
import { applyEntry } from "../../../support/entries.ts";
import { failureOf } from "../../../support/failure.ts";
import { MemoryRecordStore } from "../../../support/memory-record-store.ts";
import { seededRandom } from "../../../support/seeded-random.ts";
import { SimulatedDisk } from "../../../support/simulated/disk.ts";
import { randomPort } from "../../../support/simulated/server.ts";

const SEGMENT = "0000000000000001.log";
const LAST_INDEX = 3;
const IDENTITY = { cluster: null, beganWith: "a file" } as unknown as DirectoryIdentity;

/** A log with a record for each entry, and a store with all of them. */
async function makeServer(): Promise<{ disk: SimulatedDisk; records: MemoryRecordStore }> {
  const disk = new SimulatedDisk({ random: seededRandom(1) });
  const records = new MemoryRecordStore();
  const log = await Log.open(disk.mount(), { random: randomPort(seededRandom(2)), segmentBytes: 8192 });
  const machine = openStateMachine(records);
  for (let index = 1; index <= LAST_INDEX; index++) {
    const entry = { index, term: 1, kind: EntryKind.NOOP, data: new Uint8Array(0) };
    const isDurable = new Promise<number>((resolve) => {
      log.onDurable = resolve;
    });
    log.append({
      id: index,
      hardState: { currentTerm: 1, votedFor: 1, commitIndex: 0 },
      entries: EntryRun.of([entry]),
    });
    await isDurable;
    applyEntry(machine, entry);
  }
  const { appliedIndex, appliedTerm, logTimeMs } = machine;
  await machine.store.checkpoint({ logId: log.id, appliedIndex, appliedTerm, logTimeMs }, []);
  await log.close();
  return { disk, records };
}

test("a server that lost the end of its log, and was killed while it started, starts all the same", async () => {
  const { disk, records } = await makeServer();
  const content = disk.contentOf(SEGMENT);
  const end = content.findLastIndex((byte) => byte !== 0);
  content[end]! ^= 1;
  disk.overwrite(SEGMENT, content);
  let renewals = 0;
  const start = (opensLimit: number): Promise<OpenState> => {
    let opens = 0;
    return openState({
      identity: IDENTITY,
      renew: async () => {
        renewals += 1;
        return IDENTITY;
      },
      openLog: async (how) => {
        opens += 1;
        if (opens > opensLimit) throw new Error("killed");
        return Log.open(disk.mount(), { random: randomPort(seededRandom(3)), segmentBytes: 8192, ...how });
      },
      openRecords: async () => records,
      dataDir: disk.path,
    });
  };
  assert.is(((await failureOf(start(1))) as Error).message, "killed");
  const { log, beganAnew, hasLostEnd } = await start(2);
  assert.equal([hasLostEnd, renewals], [true, 2]);
  assert.equal([log.lastIndex, log.recovered.hardState.currentTerm, beganAnew], [LAST_INDEX, 1, "lostTail"]);
  await log.close();
});

test("a member without a log has forgotten its votes: it may not begin anew, however often it is started (checklist 22)", async () => {
  const disk = new SimulatedDisk({ random: seededRandom(1) });
  const random = randomPort(seededRandom(3));
  const identity = { server: 1, cluster: { members: [] } } as unknown as DirectoryIdentity;
  for (let time = 0; time < 2; time++) {
    const opening = openState({
      identity,
      renew: async () => identity,
      openLog: (how) => Log.open(disk.mount(), { random, segmentBytes: 8192, ...how }),
      openRecords: async () => new MemoryRecordStore(),
      dataDir: "/data",
    });
    const error = (await failureOf(opening)) as Error;
    assert.match(error.message, /^\/data: this server belongs to a cluster, but there is no log; files are/);
    assert.equal(disk.names, []);
  }
});

test.run();
