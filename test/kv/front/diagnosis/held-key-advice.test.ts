import { test } from "uvu";
import * as assert from "uvu/assert";
import type { UpReport } from "../../../../src/kv/client/admin/server-report.ts";
import { alarmProblems } from "../../../../src/kv/front/diagnosis/alarm-problems.ts";
import { KV_ALARM_BLOCKED, KV_ALARM_MEMORY_FULL } from "../../../../src/kv/gen/kv.ts";

/** The report of a server that uses 101 of 100 bytes for keys. */
function report({
  server = 1,
  held = 60,
  holder = "",
  lost = [3],
  leader = 1,
  alarms = KV_ALARM_MEMORY_FULL,
} = {}): UpReport {
  const members = [1, 2, 3, 4, 5].map((id) => ({
    server: id,
    address: `db${id}:1`,
    reachable: !lost.includes(id),
  }));
  const resources = [
    { name: "key_memory", used: 101, limit: 100, holder: null },
    {
      name: "held_key_memory",
      used: held,
      limit: null,
      holder: holder ? { name: holder, used: held } : null,
    },
  ];
  return {
    up: true,
    header: { cluster: 7, server },
    status: { alarms, leader, members },
    resources,
  } as unknown as UpReport;
}

function advice(...up: UpReport[]): string {
  return alarmProblems(up)[0]!.advice;
}

test("full key memory is blamed on the member that holds deleted keys", () => {
  assert.is(
    advice(report()),
    "deleted keys cannot be freed while there is no connection to server 3 (db3:1); start that server, or check the network if it is running; if it is permanently lost, remove it (kv_client member remove 3)",
  );
});

test("no member is blamed if other keys fill the memory, or if the server does not report the cause", () => {
  const ofRelease110 = { ...report(), resources: report().resources!.slice(0, 1) };
  for (const one of [report({ held: 0 }), report({ held: 2 }), report({ lost: [] }), ofRelease110])
    assert.match(advice(one), /^delete keys/);
});

test("of several unreachable members, only the reported holder is named as certain", () => {
  assert.match(advice(report({ lost: [3, 4], holder: "server 4 (db4:1)" })), "to server 4 (db4:1); start");
  assert.match(advice(report({ lost: [3, 4] })), "to server 3 (db3:1) or server 4 (db4:1); start");
});

test("removal is not advised for a running member, without a leader, or if no entry can be stored", () => {
  const texts = [
    advice(report(), report({ server: 3, alarms: 0 })),
    advice(report({ leader: 0 })),
    advice(report({ alarms: KV_ALARM_MEMORY_FULL | KV_ALARM_BLOCKED })),
  ];
  for (const text of texts) {
    assert.match(text, "server 3 (db3:1)");
    assert.not.match(text, "remove");
  }
});

test.run();
