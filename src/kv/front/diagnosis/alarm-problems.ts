import type { UpReport } from "../../client/admin/server-report.ts";
import {
  KV_ALARM_AUTHORITY,
  KV_ALARM_BACKLOG,
  KV_ALARM_BEHIND,
  KV_ALARM_CERTIFICATE,
  KV_ALARM_CERTIFICATE_FILES,
  KV_ALARM_DIFFERS,
  KV_ALARM_DISK_FULL,
  KV_ALARM_DISK_HUNG,
  KV_ALARM_DISK_LOW,
  KV_ALARM_DISK_RESERVE,
  KV_ALARM_DISK_SLOW,
  KV_ALARM_FAULT,
  KV_ALARM_MEMORY_FULL,
  KV_ALARM_OUT_OF_FILES,
  KV_ALARM_QUOTA_FULL,
  KV_ALARM_SESSIONS_FULL,
  KV_ALARM_SNAPSHOT,
  KV_ALARM_STALLED,
  KV_ALARM_TLS_OFF,
  KV_ALARM_UNREACHABLE,
} from "../../gen/kv.ts";
import { REPLACE_AUTHORITY } from "../../platform/certs/validity.ts";
import { diskAdvice } from "../../protocol/disk-advice.ts";
import { alarmsOf } from "./cluster-view.ts";
import { adviceOnHeldKeys } from "./held-key-advice.ts";
import type { Problem } from "./problems.ts";

interface Alarm {
  readonly alarm: number;
  readonly text: string;
  readonly advice: string | ((report: UpReport, up: readonly UpReport[]) => string);
  readonly isSerious?: true;
  /** The alarm concerns the whole cluster, so every server raises it, but it is shown only once. */
  readonly isShared?: true;
}

const ALARMS: readonly Alarm[] = [
  {
    alarm: KV_ALARM_DIFFERS,
    text: "has data that differs from another server's",
    advice: 'see "STORE DIFFERS" in docs/operations/troubleshooting.md',
    isSerious: true,
  },
  {
    alarm: KV_ALARM_DISK_HUNG,
    text: "cannot store writes, because its disk does not respond",
    advice: "check the disk or replace the server, and do not stop any other server",
    isSerious: true,
  },
  {
    alarm: KV_ALARM_TLS_OFF,
    text: "denies all clients, because the cluster has permissions and TLS is off",
    advice: "restart it with --certs",
    isSerious: true,
  },
  {
    alarm: KV_ALARM_DISK_FULL,
    text: "has a full disk",
    advice: "free some disk space",
    isSerious: true,
  },
  {
    alarm: KV_ALARM_DISK_RESERVE,
    text: "has disk space only for deletes, so puts are rejected unless a quorum has more",
    advice: ({ storeSizes }) => diskAdvice(storeSizes),
    isSerious: true,
  },
  {
    alarm: KV_ALARM_OUT_OF_FILES,
    text: "has run out of file descriptors",
    advice: "raise its limit (ulimit -n) or the machine's (fs.file-max)",
    isSerious: true,
  },
  {
    alarm: KV_ALARM_MEMORY_FULL,
    text: "has no memory for more keys, so puts are rejected",
    advice: (report, up) =>
      adviceAtMeasuredLimit(report) ??
      adviceOnHeldKeys(report, up) ??
      "delete keys (kv_client du counts them by prefix) and compact the history (kv_client compact), or give it more memory and a larger --key-memory-mib",
    isSerious: true,
  },
  {
    alarm: KV_ALARM_QUOTA_FULL,
    text: "the quota is used up, so puts are rejected",
    advice:
      "delete keys (kv_client du shows what uses the space), or allow more with kv_client settings quota=…",
    isSerious: true,
    isShared: true,
  },
  {
    alarm: KV_ALARM_SESSIONS_FULL,
    text: "is rejecting new sessions",
    advice: "reuse each client for many writes",
    isSerious: true,
  },
  {
    alarm: KV_ALARM_SNAPSHOT,
    text: "is far behind and is receiving a snapshot",
    advice: "do not stop any other server until it has caught up",
  },
  {
    alarm: KV_ALARM_UNREACHABLE,
    text: "receives no connections from the other servers",
    advice: "check its firewall and its address",
  },
  {
    alarm: KV_ALARM_DISK_SLOW,
    text: "is slow to sync its log",
    advice: "check its disk, and do not stop any other server",
  },
  {
    alarm: KV_ALARM_BACKLOG,
    text: "has checkpoints that do not keep up with the writes",
    advice: "write more slowly, or give it a faster disk",
  },
  {
    alarm: KV_ALARM_BEHIND,
    text: "is behind the leader",
    advice: "if this lasts, check its load and the network to it",
  },
  {
    alarm: KV_ALARM_DISK_LOW,
    text: "has little disk space left",
    advice: "free some before writes fail; kv_client du shows what uses the space in the store",
  },
  {
    alarm: KV_ALARM_STALLED,
    text: "has background work that makes no progress",
    advice: 'check its log, and see "makes no progress" in docs/operations/troubleshooting.md',
  },
  {
    alarm: KV_ALARM_FAULT,
    text: "could not decide a write because of an internal error",
    advice: "report the error in its log as a bug",
  },
  {
    alarm: KV_ALARM_CERTIFICATE_FILES,
    text: "has unusable certificate files, and could not start again",
    advice: "fix the problem that its log names before you restart it",
  },
  {
    alarm: KV_ALARM_AUTHORITY,
    text: "has a CA that has expired or will expire soon",
    advice: REPLACE_AUTHORITY,
  },
  {
    alarm: KV_ALARM_CERTIFICATE,
    text: "has a certificate that has expired or will expire soon",
    advice: "replace it (kv_client cert server)",
  },
];

/** Describes the alarms that the servers report. */
export function alarmProblems(up: readonly UpReport[]): Problem[] {
  const told = new Set<Alarm>();
  return up.flatMap((report) =>
    ALARMS.filter((one) => (alarmsOf(report) & one.alarm) !== 0 && !told.has(one)).map((one) => {
      const { server } = report.header;
      if (one.isShared) told.add(one);
      const text = one.isShared ? one.text : `server ${server} ${one.text}`;
      const of = one.isShared ? 0 : server;
      const advice = typeof one.advice === "string" ? one.advice : one.advice(report, up);
      return { server: of, text, advice, isSerious: one.isSerious === true };
    }),
  );
}

/** Returns the advice for a server whose memory is used up although its keys are within their limit. */
function adviceAtMeasuredLimit({ resources }: UpReport): string | undefined {
  const keys = resources?.find(({ name }) => name === "key_memory");
  if (keys === undefined || keys.limit === null || keys.used > keys.limit) return undefined;
  return "its keys are within their limit, but its memory is full; the cluster compacts its history if that helps (with history-size=none, run kv_client compact); otherwise delete keys, close unused clients, or give it more memory; restart it if it stays full after deletes";
}
