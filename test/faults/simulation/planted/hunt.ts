import { Bundles } from "../../../support/bundle.ts";
import { run } from "../../../support/child-programs.ts";
import { BUNDLE_FLAGS } from "../../../support/loader-flags.ts";
import type { Mutation } from "../../../support/mutation.ts";
import { SCALED_DOWN } from "../extremes/scaled-down.ts";
import { aimedFaultsOf } from "./aimed-faults.ts";
import type { PlantedBug } from "./planted-bug.ts";

const SIMULATOR = "test/faults/simulation/main.ts";

/** What came of the search for a planted bug. */
export interface Find {
  readonly bug: PlantedBug;
  /** The first seed that failed, counted from 1; undefined: none did. */
  readonly seed: number | undefined;
  /** What was wrong with it, in the simulator's words. */
  readonly violation: string;
}

interface Failure {
  readonly seed: number;
  readonly violation: string;
}

/**
 * Runs a simulator with the bug in it, until a seed fails.
 *
 * @param seeds  so many at most, from seed 1 on
 * @param faults  names of the only faults; by default, the bug's aimed faults, or else those that each run draws
 * @param disabled  further changes of the source, which turn checks off
 * @throws Error when the bug cannot be planted, the simulator ends without a result, or the seed fails without the bug, too
 */
export async function hunt(
  bug: PlantedBug,
  seeds: number,
  faults: string | undefined = aimedFaultsOf(bug),
  disabled: readonly Mutation[] = [],
): Promise<Find> {
  const options = [
    ...(faults === undefined ? [] : ["--faults", faults]),
    ...(bug.isExtreme ? ["--extreme"] : []),
    ...(bug.isCold ? ["--cold"] : []),
    ...(bug.isSqueezed ? ["--squeeze"] : []),
  ];
  const scaled = bug.isExtreme ? SCALED_DOWN : [];
  const failure = await firstFailure([...scaled, ...disabled, bug], 1, seeds, options);
  if (failure === undefined) return { bug, seed: undefined, violation: "" };
  if (/\bis not defined\b/.test(failure.violation))
    throw new Error(`the planted text names what the source does not have: ${failure.violation}`);
  // A seed that always fails finds every bug, and so none.
  const otherwise = await firstFailure(scaled, failure.seed, 1, options);
  if (otherwise === undefined) return { bug, ...failure };
  throw new Error(`seed ${failure.seed} fails without any bug planted: ${otherwise.violation}`);
}

/** Returns the change of the source that turns off the assertion with this rule. */
export function withoutAssertion(rule: string): Mutation {
  const find = "  const error = new InvariantError(rule, facts);";
  return {
    file: "src/kv/platform/invariant.ts",
    find,
    replace: `  if (rule === ${JSON.stringify(rule)}) return;\n${find}`,
  };
}

async function firstFailure(
  mutations: readonly Mutation[],
  from: number,
  seeds: number,
  options: readonly string[],
): Promise<Failure | undefined> {
  const bundles = await Bundles.build([SIMULATOR], ...mutations);
  try {
    return await play(bundles, [
      "--seeds",
      String(seeds),
      "--from",
      String(from),
      "--jobs",
      "1",
      "--first",
      ...options,
    ]);
  } finally {
    bundles.remove();
  }
}

async function play(bundles: Bundles, options: readonly string[]): Promise<Failure | undefined> {
  const { code, stdout, stderr } = await run([
    process.execPath,
    ...BUNDLE_FLAGS,
    bundles.pathOf(SIMULATOR),
    ...options,
  ]);
  const failure = /^seed (\d+): (.*)$/m.exec(stdout);
  if (code === 1 && failure !== null) return { seed: Number(failure[1]), violation: failure[2]! };
  if (code === 0) return undefined;
  throw new Error(`the simulator ended with ${code} and no result\n${stdout}${stderr}`);
}
