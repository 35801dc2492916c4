import { KvError } from "../../../kv/client/errors.ts";
import type { KvClient } from "../../../kv/client/kv-client.ts";
import { CommandFailure } from "../../exit-codes.ts";
import type { CommandContext } from "../command-context.ts";
import { render } from "../output/output-format.ts";
import { describeTime, resolveRevision } from "../time/resolve.ts";
import type { RevisionOrTime } from "../time/time-text.ts";

export async function compact(context: CommandContext, given: RevisionOrTime): Promise<void> {
  const kv = context.connect();
  const revision = await revisionToKeep(context, given);
  const oldest = await (revision === undefined ? oldestRevision(kv) : kv.compact(revision));
  const text = await render(context.options.output, {
    simple: () => `OK the oldest revision that can be read is ${oldest}\n`,
    json: () => ({ status: "OK", oldest }),
    table: () => ({ titles: [">OLDEST"], rows: [[String(oldest)]] }),
  });
  context.io.stdout.reportWrite();
  await context.io.stdout.write(text);
}

/** Returns the oldest revision to keep, or undefined for a time before the history. */
async function revisionToKeep(context: CommandContext, given: RevisionOrTime): Promise<number | undefined> {
  if (typeof given === "number") return given;
  try {
    return await resolveRevision(context, given);
  } catch (error) {
    if (!(error instanceof CommandFailure && error.status === "COMPACTED")) throw error;
    // A time between a backup and its restore has no revision either, but there is history before it.
    for await (const { entries } of context
      .connect()
      .log({ until: given.startMs, limit: 1, withLocks: true }))
      if (entries.length > 0) throw error;
    await context.note(`${describeTime(given)}; no history is known to be older, so nothing is compacted`);
    return undefined;
  }
}

/** Returns the oldest readable revision. Compacting to revision 1 reports it, but would remove that revision from a complete log. */
async function oldestRevision(kv: KvClient): Promise<number> {
  try {
    const { isCutOff } = (await kv.log({ revision: 1 }).next()).value!;
    return isCutOff ? await kv.compact(1) : 1;
  } catch (error) {
    // An empty store has no revision 1 yet.
    if (error instanceof KvError && error.code === "FUTURE_REVISION") return 1;
    throw error;
  }
}
