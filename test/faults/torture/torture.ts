import type { LinkShape } from "../../support/network/link-shape.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { seededRandom } from "../../support/seeded-random.ts";
import { keepEvidence } from "./evidence.ts";
import type { FaultKind } from "./faults/fault.ts";
import { Equipment } from "./machine/equipment.ts";
import { chooseFaults, type FaultsAtOnce } from "./schedule.ts";
import { type PastRound, Siege } from "./siege.ts";
import { acknowledgementsMs, longestSilenceMs } from "./silence.ts";
import { Tally } from "./tally.ts";

/** So many rounds a cluster lives: what the clients were told is checked as a whole after each, and stores only grow. */
const ROUNDS_A_CLUSTER = 20;

export interface TortureOptions {
  readonly seed: number;
  readonly kinds: readonly FaultKind[];
  readonly atOnce: FaultsAtOnce;
  /** Servers in the cluster. */
  readonly size: number;
  /** The shape of all links, including those of the clients. Default: no delay and no limit. */
  readonly link?: LinkShape | undefined;
  /** See `ServerChoice`. */
  readonly executable?: string;
  /** This process is in namespaces of its own, see `enterNamespaces`. */
  readonly isInNamespaces: boolean;
  /** Whether another round is to begin, after so many. */
  readonly goesOn: (rounds: number) => boolean;
  /** Whether `Programs` run in the cluster that comes after so many. Default: in none. */
  readonly hasPrograms?: (clusters: number) => boolean;
  readonly onProgress: (text: string) => void;
  /** Told at once of the report, which is brought up to date after each round. */
  readonly onReport?: (report: TortureReport) => void;
}

export interface TortureReport {
  readonly tally: Tally;
  /** By kind of fault, why the machine cannot do it. */
  readonly skipped: ReadonlyMap<FaultKind, string>;
  rounds: number;
  /** Operations of clients that both checkers accepted. */
  operations: number;
  acknowledged: number;
  /** Of the `Programs`. */
  steps: number;
  /** From healed servers to equal ones; the longest. */
  longestHealingMs: number;
  /** What went wrong, and where it is kept. */
  failure: string | undefined;
}

/** Round after round: some faults at once, healing, and a judgement. The first promise that is not kept ends it. */
export async function torture(options: TortureOptions): Promise<TortureReport> {
  const { kinds, size, seed } = options;
  const equipment = new Equipment(scratchDirectory(), size, options.isInNamespaces, options.link);
  if (options.link !== undefined && equipment.network === undefined)
    throw new Error(`cannot emulate links: ${equipment.lackOf("network")}`);
  const skipped = new Map<FaultKind, string>();
  for (const kind of kinds) {
    const lack = kind.needs === undefined ? undefined : equipment.lackOf(kind.needs);
    if (lack !== undefined) skipped.set(kind, lack);
  }
  const possible = kinds.filter((kind) => !skipped.has(kind));
  const none = {
    rounds: 0,
    operations: 0,
    acknowledged: 0,
    steps: 0,
    longestHealingMs: 0,
    failure: undefined,
  };
  const report: TortureReport = { tally: new Tally(kinds), skipped, ...none };
  options.onReport?.(report);
  const random = seededRandom(seed);
  while (possible.length > 0 && report.failure === undefined && options.goesOn(report.rounds)) {
    const hasPrograms = options.hasPrograms?.(report.rounds / ROUNDS_A_CLUSTER) ?? false;
    const siege = await Siege.begin(equipment, options, random, hasPrograms);
    try {
      await besiege(siege, possible, random, options, report);
    } catch (error) {
      const { message } = error as Error;
      const story = `seed ${seed}, round ${report.rounds + 1}: ${message}`;
      report.failure = `${story}\nkept in ${await keepEvidence(siege.victims.cluster, siege.events, story)}`;
    } finally {
      report.steps += siege.programs?.steps ?? 0;
      await siege.end();
    }
  }
  return report;
}

/** The rounds of one cluster. */
async function besiege(
  siege: Siege,
  kinds: readonly FaultKind[],
  random: () => number,
  { atOnce, size, goesOn, onProgress }: TortureOptions,
  report: TortureReport,
): Promise<void> {
  const before = { operations: report.operations, acknowledged: report.acknowledged };
  for (let round = 0; round < ROUNDS_A_CLUSTER && goesOn(report.rounds); round++) {
    const chosen = chooseFaults(kinds, report.tally.struck, random, atOnce, size - 1);
    onProgress(`round ${report.rounds + 1}: ${chosen.map(({ name }) => name).join(", ")}`);
    const past = await siege.round(chosen);
    const silencesMs = note(past, report);
    const { events, healingMs, vitals } = past;
    report.operations = before.operations + events.length;
    report.acknowledged = before.acknowledged + acknowledgementsMs(events).length;
    const mib = vitals.map(({ liveBytes }) => Math.round(liveBytes / 2 ** 20)).join(" ");
    const descriptors = vitals.map((one) => one.descriptors).join(" ");
    const ids = siege.victims.cluster.servers.map(({ id }) => id).join(" ");
    const silent = silencesMs.map((ms) => (ms / 1000).toFixed(1)).join(" ");
    onProgress(
      `  no writes for ${silent} s; equal after ${Math.round(healingMs)} ms; live MiB ${mib}; descriptors ${descriptors}; servers ${ids}`,
    );
  }
}

/** @returns for each fault, the longest time without an acknowledged write around it */
function note({ faults, healingMs, events }: PastRound, report: TortureReport): number[] {
  const timesMs = acknowledgementsMs(events);
  const silencesMs = faults.map((fault) => longestSilenceMs(timesMs, fault));
  faults.forEach(({ kind, hasStruck }, i) => {
    report.tally.add(kind, hasStruck, silencesMs[i]!);
  });
  report.rounds += 1;
  report.longestHealingMs = Math.max(report.longestHealingMs, healingMs);
  return silencesMs;
}
