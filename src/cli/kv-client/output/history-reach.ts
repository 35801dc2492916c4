import type { UpReport } from "../../../kv/client/admin/server-report.ts";
import type { MemberView } from "../../../kv/front/diagnosis/cluster-view.ts";
import { KV_ALARM_HISTORY_SHORT, KvRole } from "../../../kv/gen/kv.ts";
import { ageText } from "./age-text.ts";

/** Returns the line of `status` on how far back the history reaches, or "" if no server reports it. */
export function historyLine(members: readonly MemberView[]): string {
  const warning = historyWarning(members);
  if (warning !== undefined) return `Warning: ${warning}.\n`;
  const historyMs = newestReport(members)?.historyMs;
  return historyMs === undefined ? "" : `The history reaches back ${ageText(historyMs)}.\n`;
}

/** Returns a warning if the size limit keeps the history shorter than its configured age. */
export function historyWarning(members: readonly MemberView[]): string | undefined {
  const report = newestReport(members);
  if (report === undefined || (report.status.alarms & KV_ALARM_HISTORY_SHORT) === 0) return undefined;
  const reach = report.historyMs === undefined ? "" : ` to ${ageText(report.historyMs)},`;
  return `history-size cuts the history${reach} below history-age; raise it with kv_client settings history-size=…`;
}

/**
 * Returns the leader's report if there is one, because other servers may not have applied the last compaction. A server
 * that knows no leader can be out of date by any amount, so its report is never used.
 */
function newestReport(members: readonly MemberView[]): UpReport | undefined {
  const up = members.map(({ report }) => report).filter((report) => report.up);
  return (
    up.find(({ status }) => status.role === KvRole.KV_LEADER) ?? up.find(({ status }) => status.leader !== 0)
  );
}
