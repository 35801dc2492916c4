import type { MemberView } from "../../../kv/front/diagnosis/cluster-view.ts";
import { ageText } from "./age-text.ts";

/** Returns a warning if a gateway grants no locks, because etcd was restored. */
export function lockPauseWarning(members: readonly MemberView[]): string | undefined {
  const leftMs = Math.max(0, ...members.map(({ report }) => (report.up ? (report.lockPauseMs ?? 0) : 0)));
  if (leftMs === 0) return undefined;
  return `locks are paused for another ${ageText(leftMs)}, because etcd was restored and an earlier holder may still be working`;
}
