import { heldLocksVariable } from "../../src/cli/kv-client/job/held-locks.ts";

/** Runs in-process commands as if they were a job of the `kv_client lock` that holds `place`. */
export async function asJobOf<Result>(place: Buffer, work: () => Promise<Result>): Promise<Result> {
  const variables = heldLocksVariable(place);
  Object.assign(process.env, variables);
  try {
    return await work();
  } finally {
    for (const name of Object.keys(variables)) delete process.env[name];
  }
}
