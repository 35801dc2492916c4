import {
  KV_ALARM_DISK_FULL,
  KV_ALARM_OUT_OF_FILES,
  KV_ALARM_SNAPSHOT,
  type KvStatusRes,
} from "../../gen/kv.ts";

/** Whether a server's own status shows that it can serve reads and writes. */
export function canServe({ status }: KvStatusRes): boolean {
  return (
    status.leader !== 0 &&
    (status.alarms & (KV_ALARM_SNAPSHOT | KV_ALARM_DISK_FULL | KV_ALARM_OUT_OF_FILES)) === 0
  );
}
