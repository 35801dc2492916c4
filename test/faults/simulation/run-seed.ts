import { drawScenario, type Limits } from "./scenario.ts";
import type { RareName } from "./sightings.ts";
import { Simulation } from "./simulation.ts";
import { Trace } from "./trace.ts";

/** What a run came to. */
export interface SeedReport {
  readonly seed: number;
  /** What was violated; undefined: nothing was. */
  readonly violation: string | undefined;
  /** Things that happened: messages that came, disk operations that ended, timers that went off. */
  readonly steps: number;
  /** Of clients, and how many of them came to an answer. */
  readonly operations: number;
  readonly answered: number;
  readonly rare: readonly (readonly [RareName, number])[];
  /** The same for the same run. */
  readonly traceHash: string;
}

// An unhandled rejection already fails its seed. Without a listener, Node.js would also warn if it is handled later.
process.on("rejectionHandled", () => {});

/**
 * Runs a cluster through all that `seed` draws, and says whether it kept its promises.
 *
 * @param limits  make the run smaller than the seed has it
 * @param tell  is told of everything that happens, in words
 */
export async function runSeed(
  seed: number,
  limits: Limits = {},
  tell?: (line: string) => void,
): Promise<SeedReport> {
  const trace = new Trace(tell);
  const simulation = new Simulation(drawScenario(seed, limits), trace);
  const uncaught: unknown[] = [];
  const caught = (error: unknown): void => {
    uncaught.push(error);
  };
  process.on("uncaughtException", caught);
  let violation: string | undefined;
  try {
    await simulation.run();
  } catch (error) {
    violation = lineOf(error);
  } finally {
    await new Promise((resolve) => setImmediate(resolve));
    process.off("uncaughtException", caught);
  }
  if (uncaught.length > 0) violation = `nobody catches ${lineOf(uncaught[0])}`;
  return { seed, violation, ...simulation.figures(), traceHash: trace.hash };
}

function lineOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const isOurs = error.name === "Violation" || error.name === "Error";
  return isOurs
    ? error.message.split("\n")[0]!
    : (error.stack ?? error.message).split("\n").slice(0, 4).join(" ");
}
