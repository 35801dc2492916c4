import { test } from "uvu";
import * as assert from "uvu/assert";
import type { UpReport } from "../../../../src/kv/client/admin/server-report.ts";
import { resourceProblems, resourceWarnings } from "../../../../src/kv/front/diagnosis/resource-problems.ts";
import { KV_ALARM_AT_LIMIT, KV_ALARM_QUOTA_FULL, type KvResource } from "../../../../src/kv/gen/kv.ts";

function use(name: string, used: number, refusing = false): KvResource {
  return { name, used, limit: 100, refusing, holder: null };
}

function report(server: number, resources: readonly KvResource[] | undefined, alarms = 0): UpReport {
  return {
    up: true,
    address: `db${server}:1`,
    header: { server },
    status: { alarms },
    resources,
  } as UpReport;
}

function warnings(...reports: UpReport[]): string[] {
  return resourceWarnings(reports.map((report) => ({ seat: undefined, report }))).map(
    (text) => text.split(";")[0]!,
  );
}

test("a near limit is only a warning, and a replicated resource gets one for its fullest server", () => {
  const first = report(1, [
    use("leases", 85),
    use("connections", 81),
    use("watchers", 80),
    use("history", 100),
  ]);
  const second = report(2, [use("leases", 90), use("connections", 82)]);
  assert.equal(resourceProblems(first), []);
  assert.equal(warnings(first, second, report(3, undefined)), [
    "server 2 is near the limit on leases (90 of 100)",
    "server 2 is near the limit on connections (82 of 100)",
    "server 1 is near the limit on connections (81 of 100)",
  ]);
});

test("writes that have waited for a noticeable part of the last minute cause a warning, and no problem", () => {
  const name = "sundial_write_wait_last_minute_seconds";
  const metrics = [
    { name, labels: 'cause="leader"', value: 2 },
    { name, labels: 'cause="history_removal"', value: 41.2 },
  ];
  const leader = { ...report(1, []), metrics };
  assert.equal(resourceProblems(leader), []);
  assert.equal(warnings(leader), [
    "at server 1, writes have waited for the removal of old history (history_removal) during 41 s of the last minute",
  ]);
});

test("a warning does not repeat a problem or an alarm", () => {
  const leader = report(1, [use("leases", 100, true), use("data", 100)], KV_ALARM_QUOTA_FULL);
  assert.equal(warnings(leader, report(2, [use("leases", 100)])), []);
  assert.is(resourceProblems(leader).length, 1);
});

test("refusals are a problem even if the resource is from a later release, or its report is missing", () => {
  assert.match(
    resourceProblems(report(1, [use("widgets", 100, true)]))[0]!.text,
    "the limit on widgets (100 of 100)",
  );
  assert.match(resourceProblems(report(1, undefined, KV_ALARM_AT_LIMIT))[0]!.text, "keeps refusing");
});

test("a server that waits for its disk gets a warning, and is no problem", () => {
  const waiting = (server: number, used: number) =>
    report(server, [{ ...use("disk_waits", used), limit: null }]);
  assert.equal(warnings(waiting(1, 0), waiting(2, 7)), [
    "server 2 waits for its disk to read values (7 requests on average)",
  ]);
  assert.equal(resourceProblems(waiting(2, 7)), []);
});

test.run();
