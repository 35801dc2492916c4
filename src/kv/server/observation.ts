import type { RpcServerStats } from "../../oncrpc/server/server.ts";
import type { KvV1Handlers } from "../gen/kv.ts";
import type { Holdings, ProcessHoldings } from "../monitor/families.ts";
import { Journal } from "../monitor/journal.ts";
import { Meters } from "../monitor/meters.ts";
import { Monitor } from "../monitor/monitor.ts";
import { type SlowCall, SlowCalls } from "../monitor/slow-calls.ts";
import { TimeSpent } from "../monitor/time-spent.ts";
import type { Clock, Network } from "../ports.ts";
import { type DataDirectory, STORE_FILE } from "./data-directory.ts";
import { busyMs, KEY_MEMORY_BYTES, realClock } from "./real-ports.ts";

/** What a server observes of itself, from before it has opened its data. */
export interface Observation {
  readonly meters: Meters;
  readonly journal: Journal;
}

/** @param onSlow  is told of calls that take long. Default: nobody is */
export function newObservation(onSlow: (call: SlowCall) => void = () => {}): Observation {
  const timeSpent = new TimeSpent();
  const slow = new SlowCalls(realClock, timeSpent, onSlow);
  return { meters: new Meters(realClock, timeSpent, slow.noted), journal: new Journal(realClock) };
}

export interface ObservedServer {
  readonly opened: Pick<DataDirectory, "machine" | "log" | "disk">;
  readonly kv: () => KvV1Handlers;
  readonly connections: () => Pick<RpcServerStats, "connections">;
  readonly snapshotPercent: () => number | undefined;
  readonly keyMemoryBytes?: number | undefined;
  readonly network: () => Network;
  readonly certificates: { readonly endMs: number } | undefined;
}

export function processHoldings(
  { connections }: Pick<RpcServerStats, "connections">,
  certificates: ObservedServer["certificates"],
): ProcessHoldings {
  const { user, system } = process.cpuUsage();
  return {
    connections,
    processorMs: (user + system) / 1_000,
    busyMs: busyMs(),
    certificateEndMs: certificates?.endMs,
  };
}

const RECENT_MS = 10_000;

/** Starts `measure` on each call, but waits for it only if there is no recent result. */
export function recent<T>(measure: () => Promise<T>, clock: Pick<Clock, "nowMs">): () => Promise<T> {
  let last: { readonly value: T; readonly atMs: number } | undefined;
  return async () => {
    const next = measure().then((value) => {
      last = { value, atMs: clock.nowMs() };
      return value;
    });
    next.catch(() => {});
    return last !== undefined && clock.nowMs() - last.atMs < RECENT_MS ? last.value : next;
  };
}

export function monitorOf(observation: Observation, server: ObservedServer): Monitor {
  const { opened, kv, network, connections, keyMemoryBytes = KEY_MEMORY_BYTES } = server;
  // Waiting for the thread pool would cost each scrape extra turns of a busy event loop.
  const usage = recent(() => opened.disk.usage(STORE_FILE), realClock);
  const holdings = async (): Promise<Holdings> => {
    const { takenBytes, freeBytes } = await usage();
    return {
      ...processHoldings(connections(), server.certificates),
      snapshotPercent: server.snapshotPercent(),
      keyMemoryBytes: opened.machine.store.indexBytes,
      keyMemoryLimitBytes: keyMemoryBytes,
      storeFileBytes: takenBytes,
      logFileBytes: opened.log.sizeBytes,
      diskFreeBytes: freeBytes,
    };
  };
  return new Monitor({ ...observation, kv, network, holdings });
}
