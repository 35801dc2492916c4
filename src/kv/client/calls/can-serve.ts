import { KV_ALARM_SNAPSHOT, type KvStatusRes } from "../../gen/kv.ts";
import { SHORTAGE_ALARMS } from "../../protocol/health.ts";

/** Whether a server's own status shows that it can serve reads and writes. */
export function canServe({ status }: KvStatusRes): boolean {
  return status.leader !== 0 && (status.alarms & (KV_ALARM_SNAPSHOT | SHORTAGE_ALARMS)) === 0;
}
