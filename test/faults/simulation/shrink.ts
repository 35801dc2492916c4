import { runSeed, type SeedReport } from "./run-seed.ts";
import { drawScenario, type Limits } from "./scenario.ts";

/** A run that fails, and what it was cut down to. */
export interface SmallCase {
  readonly limits: Limits;
  readonly report: SeedReport;
}

/**
 * Cuts a run that fails down to fewer kinds of faults, fewer faults, clients and operations, as long as it still fails,
 * whatever it then fails with: the smallest case is mostly the clearest.
 */
export async function shrink(seed: number, limits: Limits): Promise<SmallCase | undefined> {
  const { clients, operations, strikes, faults } = drawScenario(seed, limits);
  let smallest: SmallCase | undefined;
  const stillFails = async (smaller: Limits): Promise<boolean> => {
    const report = await runSeed(seed, smaller);
    if (report.violation === undefined) return false;
    smallest = { limits: smaller, report };
    return true;
  };
  if (!(await stillFails({ isExtreme: limits.isExtreme, clients, operations, strikes, faults })))
    return undefined;
  for (const fault of faults) {
    const { limits: before } = smallest!;
    await stillFails({ ...before, faults: before.faults!.filter((other) => other !== fault) });
  }
  for (const name of ["clients", "operations", "strikes"] as const) {
    // Strikes may be without a limit, and no run has so many.
    let tooFew = name === "strikes" ? -1 : 0;
    let enough = Math.min(smallest!.limits[name]!, 1_000);
    while (enough - tooFew > 1) {
      const middle = (enough + tooFew) >> 1;
      if (await stillFails({ ...smallest!.limits, [name]: middle })) enough = middle;
      else tooFew = middle;
    }
  }
  return smallest;
}
