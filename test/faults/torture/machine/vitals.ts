import { readdirSync } from "node:fs";
import { eventually } from "../../../support/eventually.ts";
import type { RealServer } from "../../../support/real-server.ts";

/** What a server holds of its machine while nobody asks anything of it. */
export interface Vitals {
  /** In use after a garbage collection, outside of LMDB. */
  readonly liveBytes: number;
  /** Files and sockets. */
  readonly descriptors: number;
}

const MIB = 2 ** 20;
/** What a server may hold beyond its first measure: entries and records that wait for a checkpoint, and connections. */
const SPARE: Vitals = { liveBytes: 64 * MIB, descriptors: 32 };
/** The keys, and where their values lie, are in memory. */
const BYTES_A_REVISION = 400;

const REPORT = /^live bytes: (\d+)$/gm;

/** For the Node of a server that is to be measured: it collects its garbage at SIGUSR2, and says what is left. */
export const MEASURABLE: readonly string[] = [
  "--expose-gc",
  `--import=data:text/javascript,${encodeURIComponent(`
    process.on("SIGUSR2", () => {
      gc();
      const { heapUsed, external } = process.memoryUsage();
      process.stderr.write("live bytes: " + (heapUsed + external) + "\\n");
    });`)}`,
];

/** So long after the last write a checkpoint has been made, and what waited for it is gone. */
const CALM_LIMIT_MS = 30_000;

/**
 * Waits until a server holds no more than it has a reason to.
 * @param baseline  what it held at first
 * @param revision  of its store now
 * @throws Error when it goes on holding more
 */
export async function calm(server: RealServer, baseline: Vitals, revision: number): Promise<Vitals> {
  let excess: string | undefined;
  const calmed = async (): Promise<Vitals | undefined> => {
    const now = await measure(server);
    excess = excessOf(now, baseline, revision);
    return excess === undefined ? now : undefined;
  };
  return await eventually("its memory is given back", calmed, CALM_LIMIT_MS).catch((error: unknown) => {
    throw new Error(`server ${server.id} ${excess}`, { cause: error });
  });
}

export async function measure(server: RealServer): Promise<Vitals> {
  const reports = (): RegExpExecArray[] => [...server.stderr.matchAll(REPORT)];
  const before = reports().length;
  server.signal("SIGUSR2");
  const liveBytes = await eventually(`server ${server.id} tells how much memory it needs`, () => {
    const latest = reports()[before];
    return latest === undefined ? undefined : Number(latest[1]);
  });
  return { liveBytes, descriptors: readdirSync(`/proc/${server.pid}/fd`).length };
}

/** What a server holds without a reason; undefined: nothing. */
function excessOf(now: Vitals, baseline: Vitals, revision: number): string | undefined {
  const limitBytes = baseline.liveBytes + SPARE.liveBytes + revision * BYTES_A_REVISION;
  const mib = (bytes: number): string => `${Math.round(bytes / MIB)} MiB`;
  if (now.liveBytes > limitBytes)
    return `needs ${mib(now.liveBytes)} at revision ${revision}, and ${mib(baseline.liveBytes)} at first`;
  if (now.descriptors > baseline.descriptors + SPARE.descriptors)
    return `has ${now.descriptors} descriptors open, and ${baseline.descriptors} at first`;
  return undefined;
}
