/**
 * The table of the causes for which a server holds writes back. The metrics, `kv_client status`, the status page, the
 * log of slow calls and the messages of refusals all derive from it.
 */
import type { KvMetric } from "../gen/kv.ts";

export type WaitCause =
  "leader" | "replication" | "log_writes" | "disk_reads" | "checkpoint" | "history_removal" | "uploads";

/** One row of the table. */
export interface WriteWait {
  /** Completes the phrase "writes wait for". */
  readonly title: string;
  /** What an operator should do if the wait lasts. */
  readonly advice: string;
  /** Every busy server has such waits, so only those of `ORDINARY_WAIT_MS` or more count. */
  readonly isOrdinary?: true;
}

export const WRITE_WAITS: Readonly<Record<WaitCause, WriteWait>> = {
  leader: {
    title: "a leader",
    advice: "check that a majority of the servers are up, and can reach each other",
  },
  replication: {
    title: "the replication of earlier writes",
    advice: "check the network and the disks of the other servers, or write less",
    isOrdinary: true,
  },
  log_writes: {
    title: "the disk to write the log",
    advice: "give the server a faster disk, or one of its own",
    isOrdinary: true,
  },
  disk_reads: {
    title: "old values that earlier writes read from the disk",
    advice: "give the server more memory for its page cache, or compare revisions instead of values",
  },
  checkpoint: {
    title: "a checkpoint",
    advice: "give the server a faster disk, or write less",
  },
  history_removal: {
    title: "the removal of old history",
    advice: "give the server a faster disk or more memory for its page cache, or write less",
  },
  uploads: {
    title: "room for large requests",
    advice: "send fewer large values at a time, or give the server more memory",
    isOrdinary: true,
  },
};

export const WAIT_CAUSES = Object.keys(WRITE_WAITS) as WaitCause[];

/** Reports that writes wait now, and for how long the oldest of them has waited. */
export type WaitObserver = (cause: WaitCause, waitedMs: number) => void;

/** The name of the metric for the last minute, without the prefix `sundial_`. */
export const RECENT_WAITS_METRIC = "write_wait_last_minute_seconds";
/** Operators are warned from this many seconds in a minute. `ops/prometheus-rules.yaml` has the same share. */
export const NOTICEABLE_WAIT_SECONDS = 6;

/** Adds the cause of a wait to the message of a refusal. */
export function withCause(message: string, cause: WaitCause | undefined): string {
  return cause === undefined ? message : `${message} (writes wait for ${WRITE_WAITS[cause].title})`;
}

/** Reads the waits of the last minute from the response to KV_METRICS, longest first. */
export function recentWaitsIn(metrics: readonly KvMetric[]): { cause: WaitCause; seconds: number }[] {
  const recent = metrics.filter(({ name }) => name === `sundial_${RECENT_WAITS_METRIC}`);
  return WAIT_CAUSES.map((cause) => ({
    cause,
    seconds: recent.find(({ labels }) => labels === `cause="${cause}"`)?.value ?? 0,
  })).sort((a, b) => b.seconds - a.seconds);
}
