import {
  KV_ALARM_BACKLOG,
  KV_ALARM_BEHIND,
  KV_ALARM_BLOCKED,
  KV_ALARM_DISK_FULL,
  KV_ALARM_DISK_HUNG,
  KV_ALARM_DISK_LOW,
  KV_ALARM_DISK_SLOW,
  KV_ALARM_MEMORY_FULL,
  KV_ALARM_OUT_OF_FILES,
  KV_ALARM_SNAPSHOT,
  KV_ALARM_UNREACHABLE,
} from "../gen/kv.ts";

/**
 * A server's health state. A slow server stores writes late. A short server lacks a resource, and stores
 * writes until its reserve is used up. A blocked server cannot serve writes.
 */
export type HealthState = "fit" | "slow" | "short" | "blocked";

/** The cause of a health state. Each cause has the name of its alarm in the metrics. */
export type HealthCause =
  | "disk_hung"
  | "unreachable"
  | "out_of_files"
  | "disk_full"
  | "memory_full"
  | "far_behind"
  | "disk_slow"
  | "backlog"
  | "behind"
  | "disk_low"
  | "none";

export interface Health {
  readonly state: HealthState;
  readonly cause: HealthCause;
}

export const FIT: Health = { state: "fit", cause: "none" };

/** The alarms of a server that lacks the disk space or the file descriptors to store writes. */
export const SHORTAGE_ALARMS: number = KV_ALARM_DISK_FULL | KV_ALARM_OUT_OF_FILES;

/** The alarms that must all be raised for each state and cause, worst first. */
const CONDITIONS: readonly (readonly [alarms: number, health: Health])[] = [
  [KV_ALARM_DISK_HUNG, { state: "blocked", cause: "disk_hung" }],
  [KV_ALARM_UNREACHABLE, { state: "blocked", cause: "unreachable" }],
  [KV_ALARM_BLOCKED | KV_ALARM_OUT_OF_FILES, { state: "blocked", cause: "out_of_files" }],
  [KV_ALARM_BLOCKED | KV_ALARM_DISK_FULL, { state: "blocked", cause: "disk_full" }],
  [KV_ALARM_BLOCKED | KV_ALARM_MEMORY_FULL, { state: "blocked", cause: "memory_full" }],
  [KV_ALARM_OUT_OF_FILES, { state: "short", cause: "out_of_files" }],
  [KV_ALARM_DISK_FULL, { state: "short", cause: "disk_full" }],
  [KV_ALARM_SNAPSHOT, { state: "slow", cause: "far_behind" }],
  [KV_ALARM_DISK_SLOW, { state: "slow", cause: "disk_slow" }],
  [KV_ALARM_BACKLOG, { state: "slow", cause: "backlog" }],
  [KV_ALARM_BEHIND, { state: "slow", cause: "behind" }],
  [KV_ALARM_DISK_LOW, { state: "fit", cause: "disk_low" }],
];

/** Returns the health that a server's alarms encode. Equal results are the same object. */
export function healthOf(alarms: number): Health {
  if (alarms === 0) return FIT;
  return CONDITIONS.find(([required]) => (alarms & required) === required)?.[1] ?? FIT;
}
