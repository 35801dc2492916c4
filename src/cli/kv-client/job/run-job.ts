/**
 * This folder has what `kv_client` adds to the jobs of `src/cli/job`: their cluster, their variables and their repetition.
 * Start reading at `jobRunnerFor`.
 */
import { type JobEnd, type JobOptions, JobRunner } from "../../job/job-runner.ts";
import type { CommandContext } from "../command-context.ts";
import { jobVariables } from "./job-cluster.ts";

/** Returns a runner whose jobs use the cluster of this `kv_client`. */
export function jobRunnerFor({ options, note, io }: CommandContext, command: readonly string[]): JobRunner {
  return new JobRunner({ variables: jobVariables(options), note, orInterrupted: io.orInterrupted }, command);
}

/** Runs a command once. */
export function runJob(
  context: CommandContext,
  command: readonly string[],
  options: JobOptions,
): Promise<JobEnd> {
  const runner = jobRunnerFor(context, command);
  return runner.run(options).finally(() => runner.close());
}
