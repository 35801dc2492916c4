/** What all TypeScript clients of `harness/work.ts` have in common. */
import { createInterface } from "node:readline";
import type { Work, WorkDone } from "../harness/work.ts";

export function keyOf({ prefix }: Work, number: number): string {
  return prefix + String(number).padStart(8, "0");
}

/** Warms up, and then measures once for each line of input. Resolves at the end of the input. */
export async function serveMeasurements(
  { warmUpMs, measureMs }: Work,
  runFor: (durationMs: number) => Promise<WorkDone>,
): Promise<void> {
  await runFor(warmUpMs);
  console.log("ready");
  for await (const _ of createInterface({ input: process.stdin }))
    console.log(JSON.stringify(await runFor(measureMs)));
}
