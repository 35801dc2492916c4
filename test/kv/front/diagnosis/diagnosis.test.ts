/** The advice of `kv_client status` for a cluster without a leader. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { ServerReport, UpReport } from "../../../../src/kv/client/admin/server-report.ts";
import { KvUnavailableError } from "../../../../src/kv/client/errors.ts";
import { alarmProblems } from "../../../../src/kv/front/diagnosis/alarm-problems.ts";
import { viewOf } from "../../../../src/kv/front/diagnosis/cluster-view.ts";
import { diagnose } from "../../../../src/kv/front/diagnosis/diagnosis.ts";
import {
  KV_ALARM_DISK_HUNG,
  KV_ALARM_DISK_RESERVE,
  KV_ALARM_STALLED,
  KvRole,
  KvStanding,
} from "../../../../src/kv/gen/kv.ts";

const CLUSTER = 7;

/** The report of the server on machine `machine`, which knows no leader. */
function server(
  machine: number,
  {
    id = machine,
    cluster = CLUSTER,
    isActive = true,
    lastTerm = 1,
    lastIndex = 10,
    alarms = 0,
    obstacle = "",
  } = {},
): UpReport {
  const address = `db${machine}:9001`;
  const counts = { commitIndex: 0, appliedIndex: 0, keys: 0, storeHash: 0, sessions: 0, memoryBytes: 0 };
  const members = [{ server: id, address, reachable: true, matchIndex: 0 }];
  return {
    up: true,
    address,
    header: { cluster: isActive ? cluster : 0, server: id, term: 9, revision: 0 },
    status: { software: "", role: KvRole.KV_FOLLOWER, leader: 0, lastIndex, alarms, members, ...counts },
    storage: { cluster, lastTerm, lastIndex, obstacle },
  };
}

async function down(address: string): Promise<ServerReport> {
  return { up: false, address, reason: "down", error: new KvUnavailableError("down", [], undefined) };
}

async function advice(voters: number, ...running: UpReport[]): Promise<string> {
  const seats = Array.from({ length: voters }, (_, at) => ({
    ...server(at + 1).status.members[0]!,
    standing: KvStanding.KV_VOTER,
  }));
  return diagnose(await viewOf(running, { cluster: CLUSTER, seats }, down), CLUSTER).sentence;
}

test("Raft §5.4.1: the term of the last entry chooses the survivor, and the index breaks a tie", async () => {
  const longer = server(1, { lastIndex: 50 });
  assert.match(
    await advice(5, longer, server(2, { lastTerm: 2 })),
    /directory of server 2 .*term 2, index 10/,
  );
  assert.match(await advice(5, server(2), longer), /directory of server 1 .*may lack acknowledged writes/);
});

test("no survivor is named if a server has not reported its last term", async () => {
  const text = await advice(5, server(1), { ...server(2), storage: undefined });
  assert.not.match(text, "directory of server");
  assert.match(text, "--inspect");
});

test("empty servers count neither as voters nor as survivors, whatever id they have", async () => {
  const empty = { cluster: 0, lastTerm: 99 };
  const text = await advice(3, server(1, { ...empty, id: 3 }), server(2, { ...empty, id: 0 }), server(3));
  assert.match(text, /1 of 3 .*directory of server 3 \(db3:9001\)/);
});

test("a server of another cluster is no survivor", async () => {
  assert.match(
    await advice(3, server(1), server(2, { cluster: 8, lastTerm: 99 })),
    /1 of 3 .*directory of server 1 /,
  );
});

test("a server that waits to return is a survivor, and no restore is advised if it can complete the quorum", async () => {
  const waiting = server(2, { isActive: false, lastTerm: 2, obstacle: "wrong address" });
  assert.match(await advice(5, server(1), waiting), "directory of server 2 ");
  const text = await advice(3, server(1), waiting);
  assert.match(text, "wrong address");
  assert.not.match(text, "--restore");
});

test("a hung disk that prevents an election is named as the cause", async () => {
  const text = await advice(3, server(1), server(2, { alarms: KV_ALARM_DISK_HUNG | KV_ALARM_STALLED }));
  assert.match(text, /^No write can succeed.*disk of server 2/);
});

test("of two equal logs, the one on a working disk is recommended", async () => {
  assert.match(
    await advice(5, server(1, { alarms: KV_ALARM_DISK_HUNG }), server(2)),
    "directory of server 2 ",
  );
});

test("a removed server that waits to be added again does not count towards the quorum", async () => {
  assert.match(
    await advice(2, server(1), server(3, { isActive: false, lastIndex: 5 })),
    "directory of server 1 ",
  );
});

test("a survivor is named although the empty servers have formed a cluster of their own", async () => {
  const old = server(4, { cluster: 8 });
  const survivor = {
    ...old,
    status: { ...old.status, members: [...old.status.members, ...server(1).status.members] },
  };
  assert.match(await advice(3, server(1), server(2), server(3), survivor), "directory of server 4 ");
});

function withLeader(report: UpReport): UpReport {
  return { ...report, status: { ...report.status, leader: 1 } };
}

test("an old server at the address of a member of the restored cluster must be stopped", async () => {
  const members = [server(1), server(2)].map(withLeader);
  assert.match(await advice(3, ...members, server(3, { cluster: 8 })), "stop that server");
  assert.match(await advice(2, ...members, server(3, { cluster: 8 })), "list only the servers");
});

test("an empty replacement is not named by the id of the removed member", async () => {
  const members = [server(1), server(2)].map(withLeader);
  const empty = server(3, { id: 9, cluster: 0 });
  assert.match(await advice(2, ...members, empty), "The server at db3:9001 is not an active member");
  assert.match(await advice(3, ...members, empty), "Server 3 (db3:9001) is not an active member");
});

test("the advice for an almost full disk is to delete keys only if they are known to fill it", () => {
  const adviceFor = (storeSizes: UpReport["storeSizes"]): string =>
    alarmProblems([{ ...server(1, { alarms: KV_ALARM_DISK_RESERVE }), storeSizes }])[0]!.advice;
  assert.match(adviceFor({ liveBytes: 9e6, historyBytes: 1e6 }), /^delete keys/);
  assert.match(adviceFor({ liveBytes: 1e6, historyBytes: 9e6 }), /^the history takes most.*history-size/);
  assert.match(adviceFor(undefined), /^run kv_client du/);
});

test.run();
