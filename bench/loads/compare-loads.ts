/**
 * `npm run compare -- --loads RELEASE`: finds ordinary loads that a release serves better than this checkout does.
 * Start reading at situation.ts, which turns a seed into a situation, and then observe.ts and verdict.ts.
 */
import { lackOfDiskCgroup } from "../../test/support/disk-cgroup.ts";
import { lackOfGo, lackOfPython } from "../../test/support/languages.ts";
import { lackOfMemoryCgroup } from "../../test/support/memory-cgroup.ts";
import { lackOf } from "../../test/support/needs.ts";
import { ETCD_LACK } from "../../test/support/real-etcd.ts";
import { missingCPackages } from "../../test/support/stock-rpcgen.ts";
import { ROOT } from "../harness/workers.ts";
import type { OtherBuild } from "../sundial/other-build.ts";
import { describeSituation } from "./describe.ts";
import { observe } from "./observe.ts";
import { RpcSite } from "./rpc-site.ts";
import { type Situation, situationOf } from "./situation.ts";
import { StoreSite } from "./store-site.ts";
import { describeOutcome, judgeRounds, type Outcome, type Round, type Verdict } from "./verdict.ts";

export interface SeedOptions {
  /** The first seed. */
  readonly seed: number;
  /** No further seed starts after this time. With 0, only one seed runs. */
  readonly minutes: number;
  /** Skips the seeds of the other area. */
  readonly area?: Situation["area"];
}

/** Returns the reason why this machine cannot run every situation, or undefined if it can. */
export function lackForLoads(): string | undefined {
  const lackOfTools = lackOf(missingCPackages()) ?? ETCD_LACK ?? lackOfPython() ?? lackOfGo();
  return lackOfTools ?? lackOfMemoryCgroup() ?? lackOfDiskCgroup();
}

/**
 * Returns whether this checkout was clearly worse in any situation.
 * @throws Error if the other build never got to its load
 */
export async function compareLoads(
  release: OtherBuild,
  { seed, minutes, area }: SeedOptions,
): Promise<boolean> {
  const lack = lackForLoads();
  if (lack !== undefined) throw new Error(lack);
  const endMs = performance.now() + minutes * 60_000;
  const verdicts = new Map<number, Verdict>();
  for (let next = seed; verdicts.size === 0 || performance.now() < endMs; next++) {
    const situation = situationOf(next);
    if (area !== undefined && situation.area !== area) continue;
    console.log(`seed ${next}: ${describeSituation(situation)}`);
    const verdict = await judgeRounds((number) => runRound(situation, release, number));
    verdicts.set(next, verdict);
    if (verdict.worse.length > 0) console.log(`  WORSE: ${verdict.worse.join("; ")}`);
    if (verdict.better.length > 0)
      console.log(`  IMPROVED: only with ${release.name}, ${verdict.better.join("; ")}`);
    if (verdict.worse.length + verdict.better.length > 0)
      console.log(`  To repeat: npm run compare -- --loads ${release.name} --seed ${next}`);
  }
  const seedsWhere = (test: (verdict: Verdict) => boolean): string =>
    [...verdicts.keys()].filter((one) => test(verdicts.get(one)!)).join(", ") || "none";
  console.log(`\nSeeds compared with ${release.name}: ${verdicts.size}`);
  console.log(`Worse: ${seedsWhere(({ worse }) => worse.length > 0)}`);
  console.log(`Improved: ${seedsWhere(({ better }) => better.length > 0)}`);
  console.log(`Both builds failed: ${seedsWhere(({ rounds }) => rounds.every(haveBothFailed))}`);
  console.log(`Not compared, because ${release.name} failed before the load: ${seedsWhere(isUncompared)}`);
  if ([...verdicts.values()].every(isUncompared)) throw new Error("no situation could be compared");
  return [...verdicts.values()].some(({ worse }) => worse.length > 0);
}

function isUncompared({ rounds }: Verdict): boolean {
  return rounds.every(({ release }) => release.failures.has("the preparation failed"));
}

function haveBothFailed({ ours, release }: Round): boolean {
  return ours.failures.size > 0 && release.failures.size > 0;
}

/** The builds take turns in going first, so that neither always follows the other's writes to the disk. */
async function runRound(situation: Situation, release: OtherBuild, number: number): Promise<Round> {
  const run = async ({ name, root }: OtherBuild): Promise<Outcome> => {
    const site = situation.area === "rpc" ? new RpcSite(situation, root) : new StoreSite(situation, root);
    const outcome = await observe(site, situation);
    console.log(`  ${name}: ${describeOutcome(outcome)}`);
    return outcome;
  };
  const checkout = { name: "this checkout", root: ROOT };
  if (number % 2 === 0) return { release: await run(release), ours: await run(checkout) };
  return { ours: await run(checkout), release: await run(release) };
}
