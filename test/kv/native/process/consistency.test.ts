/** A data directory of which a part is missing must not be taken for a new one, or an older one (checklist 3, 5, 22). */

import { test } from "uvu";
import * as assert from "uvu/assert";
import type { StoreOrigin } from "../../../../src/kv/gen/store.ts";
import { Log } from "../../../../src/kv/native/log/log.ts";
import { foundingCluster } from "../../../../src/kv/native/members/cluster.ts";
import type { DirectoryIdentity } from "../../../../src/kv/native/members/identity.ts";
import { newBeginning, requireConsistent } from "../../../../src/kv/native/process/consistency.ts";
import { EntryRun } from "../../../../src/raft/index.ts";
import { seededRandom } from "../../../support/seeded-random.ts";
import { SimulatedDisk } from "../../../support/simulated/disk.ts";
import { randomPort } from "../../../support/simulated/server.ts";

const NEWCOMER: DirectoryIdentity = { server: 1, incarnation: 5, address: "a:1", cluster: null };
const MEMBER: DirectoryIdentity = {
  ...NEWCOMER,
  cluster: foundingCluster(9, [{ server: 1, incarnation: 5, address: "a:1" }]),
};
const ADVICE =
  "files are missing or were copied from another directory: restore the data directory from a copy made after this server last ran. If there is no such copy, replace the server (kv_client member remove, then member add), or restore a single-server cluster from a backup (--restore)";

/** A log that was opened before, with entries 1 to `lastIndex`. */
async function logWith(lastIndex: number): Promise<Log> {
  const disk = new SimulatedDisk({ random: seededRandom(1) });
  const first = await openLog(disk);
  const entries = Array.from({ length: lastIndex }, (_, at) => ({
    index: at + 1,
    term: 1,
    kind: 1 as const,
    data: new Uint8Array(8),
  }));
  first.append({
    id: 1,
    hardState: { currentTerm: 1, votedFor: 1, commitIndex: 0 },
    entries: EntryRun.of(entries),
  });
  await first.close();
  return openLog(disk);
}

function openLog(disk: SimulatedDisk): Promise<Log> {
  return Log.open(disk.mount(), { random: randomPort(seededRandom(3)), segmentBytes: 8192 });
}

interface Checkpoint {
  readonly appliedTerm?: number;
  readonly logId?: number;
  readonly origin?: StoreOrigin;
}

/** A state machine that is opened on a checkpoint of this position. */
function machineAt(
  appliedIndex: number,
  { appliedTerm = appliedIndex === 0 ? 0 : 1, logId = 0, origin }: Checkpoint = {},
): Parameters<typeof requireConsistent>[2] {
  const recovered = { logId, appliedIndex, appliedTerm, logTimeMs: 0 };
  return { appliedIndex, appliedTerm, store: { recovered, recoveredOrigin: origin ?? null } };
}

function problemOf(identity: DirectoryIdentity, log: Log, appliedIndex: number): string | undefined {
  try {
    requireConsistent(identity, log, machineAt(appliedIndex), "/data");
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}

function problemOfMachine(
  log: Parameters<typeof requireConsistent>[1],
  machine: ReturnType<typeof machineAt>,
): string | undefined {
  try {
    requireConsistent(MEMBER, log, machine, "/data");
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}

test("a new directory, and one whose store ends within the log, are in order", async () => {
  assert.is(problemOf(NEWCOMER, await openLog(new SimulatedDisk({ random: seededRandom(1) })), 0), undefined);
  const log = await logWith(5);
  for (const appliedIndex of [0, 3, 5]) assert.is(problemOf(MEMBER, log, appliedIndex), undefined);
});

test("a store that is ahead of the log: the log's files are missing, or older", async () => {
  assert.is(
    problemOf(MEMBER, await logWith(5), 6),
    `/data: the store ends at entry 6, but the log has entries 1 to 5; ${ADVICE}`,
  );
});

test("a store that ends before the log begins: the store's file is missing, or older", () => {
  const log = {
    id: 5,
    termAt: () => 1,
    recovered: {
      hardState: { currentTerm: 1, votedFor: 0, commitIndex: 0 },
      configurations: [],
      firstIndex: 11,
      lastIndex: 20,
      tornBytes: 0,
      hasLostEnd: false,
    },
    firstIndex: 11,
    lastIndex: 20,
    durableSequence: 20,
  };
  assert.throws(
    () => requireConsistent(MEMBER, log, machineAt(9), "/data"),
    (error: Error) =>
      error.message === `/data: the store ends at entry 9, but the log has entries 11 to 20; ${ADVICE}`,
  );
  requireConsistent(MEMBER, log, machineAt(10), "/data");
});

test("a store that another log has made, or another history of the same one, is not this server's", async () => {
  const log = await logWith(5);
  requireConsistent(MEMBER, log, machineAt(5, { logId: log.id }), "/data");
  assert.throws(
    () => requireConsistent(MEMBER, log, machineAt(5, { logId: log.id + 1 }), "/data"),
    (error: Error) => error.message === `/data: the store belongs to a different log; ${ADVICE}`,
  );
  assert.throws(
    () => requireConsistent(MEMBER, log, machineAt(4, { appliedTerm: 3 }), "/data"),
    (error: Error) =>
      error.message ===
      `/data: the store ends at entry 4 of term 3, but that entry has term 1 in the log; ${ADVICE}`,
  );
});

test("a snapshot that the log has not followed yet: the log is to begin anew behind it (checklist 9)", async () => {
  const log = await logWith(5);
  const origin = { term: 9, logSequence: log.durableSequence };
  for (const [index, appliedTerm] of [
    [8, 1],
    [8, 4],
    [5, 4],
    [3, 4],
  ] as const) {
    const machine = machineAt(index, { appliedTerm, logId: log.id, origin });
    assert.equal(newBeginning(log, machine), {
      reach: { index, term: appliedTerm, inTerm: 9 },
      reason: "snapshot",
    });
  }
});

test("a snapshot whose last entry the log holds is a checkpoint like any other", async () => {
  const log = await logWith(5);
  const origin = { term: 9, logSequence: log.durableSequence };
  for (const index of [3, 5]) {
    const machine = machineAt(index, { logId: log.id, origin });
    assert.is(newBeginning(log, machine), null);
    requireConsistent(MEMBER, log, machine, "/data");
  }
});

test("nothing else makes a log begin anew: neither a store that this server made itself, nor one beside another log", async () => {
  const log = await logWith(5);
  const origin = { term: 9, logSequence: log.durableSequence };
  const refused = (machine: ReturnType<typeof machineAt>): void => {
    assert.is(newBeginning(log, machine), null);
    assert.match(problemOfMachine(log, machine) ?? "", /files are missing/);
  };
  refused(machineAt(8, { logId: log.id }));
  refused(machineAt(3, { appliedTerm: 4, logId: log.id }));
  refused(machineAt(8, { logId: log.id + 1, origin }));
});

test("an older copy of the log beside a snapshot is one: it lacks records that were there when that was installed", async () => {
  const log = await logWith(5);
  const machine = machineAt(8, {
    logId: log.id,
    origin: { term: 9, logSequence: log.durableSequence + 1 },
  });
  assert.is(newBeginning(log, machine), null);
  assert.is(
    problemOfMachine(log, machine),
    `/data: the store ends at entry 8, but the log has entries 1 to 5; ${ADVICE}`,
  );
});

test("an older copy of the store, with a snapshot in it, beside a log that has come further, is one", () => {
  const recovered = {
    configurations: [],
    hardState: { currentTerm: 4, votedFor: 0, commitIndex: 12 },
    firstIndex: 11,
    lastIndex: 20,
    tornBytes: 0,
    hasLostEnd: false,
  };
  const log = { id: 5, termAt: () => 4, recovered, firstIndex: 11, lastIndex: 20, durableSequence: 90 };
  const origin = { term: 4, logSequence: 80 };
  for (const [index, appliedTerm] of [
    [8, 3],
    [10, 3],
    [12, 3],
  ] as const) {
    const machine = machineAt(index, { appliedTerm, logId: 5, origin });
    assert.is(newBeginning(log, machine), null, `at ${index}`);
    assert.ok(problemOfMachine(log, machine));
  }
});

test("a log whose end is lost begins anew behind a store that has more", async () => {
  const log = await logWith(5);
  const cutShort = { ...log.recovered, hasLostEnd: true };
  const short = {
    id: log.id,
    termAt: () => 1,
    recovered: cutShort,
    firstIndex: 1,
    lastIndex: 5,
    durableSequence: 3,
  };
  assert.equal(newBeginning(short, machineAt(8)), {
    reach: { index: 8, term: 1, inTerm: 1 },
    reason: "lostTail",
  });
  assert.is(newBeginning(short, machineAt(5)), null);
});

test("a log that has lost how its end gave way to entries of a later term begins anew behind the store", async () => {
  const log = await logWith(5);
  const { id, recovered } = log;
  const place = { id, termAt: () => 2, firstIndex: 1, lastIndex: 5, durableSequence: 3 };
  const torn = { ...place, recovered: { ...recovered, tornBytes: 40 } };
  assert.equal(newBeginning(torn, machineAt(4, { appliedTerm: 3 })), {
    reach: { index: 4, term: 3, inTerm: 3 },
    reason: "lostTail",
  });
  // What lay before those entries may be gone already, since the store has it.
  const cut = { ...torn, firstIndex: 11, lastIndex: 20 };
  assert.equal(newBeginning(cut, machineAt(4, { appliedTerm: 3 }))?.reason, "lostTail");
  assert.is(newBeginning(cut, machineAt(4, { appliedTerm: 2 })), null);
  // The other way round the store is from elsewhere, and without a torn end nothing was lost.
  assert.is(newBeginning(torn, machineAt(4, { appliedTerm: 1 })), null);
  assert.is(newBeginning({ ...place, recovered }, machineAt(4, { appliedTerm: 3 })), null);
});

test("data without an identity are not taken over by a new server", async () => {
  assert.is(
    problemOf(NEWCOMER, await logWith(5), 5),
    `/data: there is a log, but identity.json does not identify its server; ${ADVICE}`,
  );
});

test.run();
