/** `--restore`: the store of a file or nothing, whenever the power fails, and writes that are in it are not applied again. */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_PUT, KvStatus, KvWhen, kvPutArgsCodec } from "../../../../src/kv/gen/kv.ts";
import { Log } from "../../../../src/kv/native/log/log.ts";
import type { LogOpening } from "../../../../src/kv/native/log/log-options.ts";
import { foundingCluster } from "../../../../src/kv/native/members/cluster.ts";
import {
  type DirectoryIdentity,
  loadIdentity,
  renewIdentity,
  saveIdentity,
} from "../../../../src/kv/native/members/identity.ts";
import { type OpenState, openState } from "../../../../src/kv/native/process/open-state.ts";
import { restoreIfAsked } from "../../../../src/kv/native/process/restore.ts";
import { encodeCommand, stampCommand } from "../../../../src/kv/native/state/command.ts";
import { openStateMachine } from "../../../../src/kv/native/state/open-state-machine.ts";
import type { StateMachine } from "../../../../src/kv/native/state/state-machine.ts";
import type { WriteResult } from "../../../../src/kv/native/state/writes.ts";
import { KvServerError } from "../../../../src/kv/platform/server-error.ts";
import { EntryKind } from "../../../../src/raft/index.ts";
import { encodeXdr } from "../../../../src/xdr/index.ts";
import { applyEntry } from "../../../support/entries.ts";
import { failureOfClass } from "../../../support/failure.ts";
import { MemoryRecordStore } from "../../../support/memory-record-store.ts";
import { seededRandom } from "../../../support/seeded-random.ts";
import { SimulatedDisk } from "../../../support/simulated/disk.ts";
import { randomPort } from "../../../support/simulated/server.ts";
import { fileOf, type SnapshotParts, snapshotOf } from "../../../support/snapshot-bytes.ts";
import { withoutStamp } from "../../../support/unstamped-command.ts";
import { changeOf } from "../../../support/write-results.ts";

const STORE_FILE = "store";
const SEGMENT_BYTES = 8_192;
const LAST_INDEX = 30;

/** Applies a put of a session of its own; `retry` of an earlier one. */
function put(machine: StateMachine, session: number, sequence = 1): WriteResult {
  const id = Buffer.alloc(8);
  id.writeUInt32BE(session);
  const key = Buffer.from(`key ${session % 7}`);
  const condition = { when: KvWhen.KV_ALWAYS };
  const args = { session: id, sequence, key, value: Buffer.from(`${session}`), condition };
  const data = encodeCommand(KV_PUT, encodeXdr(kvPutArgsCodec, args));
  stampCommand(data, 1000 + session);
  const index = machine.appliedIndex + 1;
  return applyEntry(machine, { index, term: 4, kind: EntryKind.COMMAND, data: withoutStamp(data) })!;
}

/** The file of a server that has applied some writes. */
async function makeFile(): Promise<SnapshotParts> {
  const machine = openStateMachine(new MemoryRecordStore());
  for (let session = 1; session <= LAST_INDEX; session++) put(machine, session);
  const { appliedIndex, appliedTerm, logTimeMs, store } = machine;
  const changes = machine.sections.takeChanges();
  await store.checkpoint({ logId: 5, appliedIndex, appliedTerm, logTimeMs }, changes);
  return snapshotOf(store);
}

/** The disks of a server, on which processes begin and end. */
class Directory {
  readonly disk: SimulatedDisk;
  readonly logDisk: SimulatedDisk;
  private records = new MemoryRecordStore();

  constructor(seed = 1) {
    const random = seededRandom(seed);
    this.disk = new SimulatedDisk({ random, path: "/data" });
    this.logDisk = new SimulatedDisk({ random, path: "/data/log" });
  }

  /** Starts as a server does. */
  async open(file?: SnapshotParts["bytes"]): Promise<OpenState> {
    const disk = this.disk.mount();
    const logDisk = this.logDisk.mount();
    const random = randomPort(seededRandom(2));
    const openLog = (how?: LogOpening): Promise<Log> =>
      Log.open(logDisk, { random, segmentBytes: SEGMENT_BYTES, ...how });
    // A store lives and dies with a file.
    const openRecords = async (): Promise<MemoryRecordStore> => {
      if (!this.disk.names.includes(STORE_FILE)) {
        this.records = new MemoryRecordStore();
        this.disk.overwrite(STORE_FILE, new Uint8Array(1));
      }
      return this.records;
    };
    const identity = await restoreIfAsked(file === undefined ? undefined : fileOf(file, 100), {
      identity: await loadIdentity(disk, random, 1, "a:1"),
      disk,
      logDisk,
      storeFiles: [STORE_FILE],
      openLog,
      openRecords,
      onEvent: () => {},
    });
    const renew = (): Promise<DirectoryIdentity> => renewIdentity(disk, random, identity);
    return openState({ identity, renew, openLog, openRecords, dataDir: disk.path });
  }

  /** The store alone, whoever it belongs to. */
  openStore(): StateMachine {
    return openStateMachine(this.records);
  }

  losePower(): void {
    this.disk.losePower();
    this.logDisk.losePower();
    this.records.crash();
  }
}

function requireWhole({ machine, log }: OpenState, { about }: SnapshotParts): void {
  assert.is(machine.revision, about.revision);
  assert.is(machine.store.hash, about.storeHash);
  assert.equal(
    [machine.appliedIndex, machine.appliedTerm, machine.logTimeMs, machine.sessions.size],
    [about.appliedIndex, about.appliedTerm, about.logTimeMs, about.stateItems],
  );
  assert.equal([log.firstIndex, log.lastIndex], [about.appliedIndex + 1, about.appliedIndex]);
}

test("a restored server has the store of the file, and its log goes on behind that; also after it was started again", async () => {
  const made = await makeFile();
  const directory = new Directory();
  const first = await directory.open(made.bytes);
  requireWhole(first, made);
  assert.is(first.identity.beganWith, made.bytes.subarray(-32).toString("hex"));
  directory.losePower();
  const second = await directory.open();
  requireWhole(second, made);
  assert.equal(second.identity, first.identity);
});

test("a write that is in the file is not applied again, and gets its first result; the next write has the next revision", async () => {
  const { machine } = await new Directory().open((await makeFile()).bytes);
  const again = put(machine, 12);
  assert.is(changeOf(again)?.revision, 12);
  assert.is(machine.revision, LAST_INDEX);
  assert.is(changeOf(put(machine, 12, 2))?.revision, LAST_INDEX + 1);
  // Its first write came after the file: what became of it is not known here.
  assert.is(put(machine, 500, 2).status, KvStatus.KV_SESSION_EXPIRED);
});

test("the power fails at any moment of it: no part of a store passes for one, and the next try does it", async () => {
  const made = await makeFile();
  const ends = { whole: 0, new: 0, unfinished: 0 };
  for (const which of ["disk", "logDisk"] as const) {
    let isDone = false;
    for (let operation = 1; !isDone; operation++) {
      const directory = new Directory(operation);
      const { [which]: disk } = directory;
      disk.losePowerAt = operation;
      const lost = new Promise<"lost">((resolve) => {
        disk.onPowerLost = () => resolve("lost");
      });
      isDone = (await Promise.race([directory.open(made.bytes), lost])) !== "lost";
      disk.losePowerAt = Number.POSITIVE_INFINITY;
      directory.losePower();
      try {
        const { identity, machine } = await directory.open();
        if (identity.beganWith === undefined) assert.is(machine.revision, 0);
        else assert.is(machine.store.hash, made.about.storeHash);
        ends[identity.beganWith === undefined ? "new" : "whole"] += 1;
      } catch (error) {
        assert.instance(error, KvServerError, String(error));
        assert.match((error as Error).message, /^\/data: .* --restore again/);
        ends.unfinished += 1;
      }
      directory.losePower();
      requireWhole(await directory.open(made.bytes), made);
    }
  }
  assert.ok(ends.whole > 1 && ends.new > 1 && ends.unfinished > 1, JSON.stringify(ends));
});

test("a damaged file is refused with the place, and leaves a directory as new", async () => {
  const { bytes } = await makeFile();
  const damaged = Buffer.from(bytes);
  damaged[bytes.length - 100]! ^= 4;
  const directory = new Directory();
  const { code, message } = await failureOfClass(KvServerError, directory.open(damaged));
  assert.is(code, "DAMAGED");
  assert.match(
    message,
    /^\/backup, byte \d+: the record of revision \d+ is damaged: it fails its checksum: nothing was restored/,
  );
  const { identity, machine } = await directory.open();
  assert.equal([identity.beganWith, machine.revision], [undefined, 0]);
});

test("the data of a cluster are not replaced", async () => {
  const { bytes } = await makeFile();
  const directory = new Directory();
  const { identity } = await directory.open();
  const members = [{ server: 1, incarnation: identity.incarnation, address: "a:1" }];
  await saveIdentity(directory.disk.mount(), { ...identity, cluster: foundingCluster(9, members) });
  const before = directory.logDisk.names;
  const { code, message } = await failureOfClass(KvServerError, directory.open(bytes));
  assert.equal(
    [code, message],
    [
      "USAGE",
      "/data already belongs to a cluster that was not restored from /backup; start the server without --restore to keep its data, or give it another --data-dir",
    ],
  );
  assert.equal(directory.logDisk.names, before);
});

test("data of which the identity was lost are not replaced either", async () => {
  const { bytes, about } = await makeFile();
  const directory = new Directory();
  await directory.open(bytes);
  await directory.disk.mount().remove("identity.json");
  const before = directory.logDisk.names;
  const { code, message } = await failureOfClass(KvServerError, directory.open(bytes));
  assert.equal(
    [code, message],
    [
      "USAGE",
      "/data already contains data, but identity.json does not identify its server; nothing was restored: give the server another --data-dir",
    ],
  );
  assert.equal(directory.logDisk.names, before);
  assert.is(directory.openStore().store.hash, about.storeHash);
});

test("files of others that lie in the directory of the log stay there", async () => {
  const directory = new Directory();
  directory.logDisk.overwrite("production.log", new Uint8Array(3));
  await directory.open((await makeFile()).bytes);
  assert.ok(directory.logDisk.names.includes("production.log"));
});

test.run();
