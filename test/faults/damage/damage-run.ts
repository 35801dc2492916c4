import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { Worker } from "../fuzz/worker.ts";
import type { OpenerFunctions, Specimen } from "./opener.ts";
import type { Verdict } from "./verdict.ts";

export interface DamageRun {
  readonly specimens: readonly Specimen[];
  /** Of the run's own. */
  readonly directory: string;
  readonly seed: number;
  readonly firstCase: number;
  readonly cases: number;
  /** Processes at a time. */
  readonly openers: number;
  readonly onVerdict: (number: number, verdict: Verdict) => void;
}

/** Opens damaged copies of the specimens, in processes of their own. */
export async function runDamage(run: DamageRun): Promise<void> {
  let next = run.firstCase;
  const take = (): number | undefined => (next < run.firstCase + run.cases ? next++ : undefined);
  await Promise.all(
    Array.from({ length: run.openers }, async (_, lane) => {
      const scratch = join(run.directory, `opener-${lane}`);
      mkdirSync(scratch);
      await open(run, scratch, take);
    }),
  );
}

async function open(run: DamageRun, scratch: string, take: () => number | undefined): Promise<void> {
  const { specimens, seed, onVerdict } = run;
  const begin = (): Worker<OpenerFunctions> => new Worker(new URL("opener.ts", import.meta.url));
  let opener = begin();
  for (let number = take(); number !== undefined; number = take()) {
    const specimen = specimens[number % specimens.length]!;
    try {
      onVerdict(number, await opener.call("judge", { specimen, scratch, seed, number }));
    } catch (error) {
      onVerdict(number, { outcome: "crashed", part: "store", text: (error as Error).message });
      await opener.stop();
      opener = begin();
    }
  }
  await opener.stop();
}
