import { documentOf } from "../../../kv/document/document.ts";
import { DocumentError } from "../../../kv/document/document-error.ts";
import { jsonOfDocument } from "../../../kv/document/document-json.ts";
import type { CommandContext } from "../command-context.ts";
import { type PrefixState, prefixStates } from "../job/prefix-states.ts";
import { RetryPause } from "../job/retry-pause.ts";
import { jobRunnerFor } from "../job/run-job.ts";

interface Version {
  readonly revision: number;
  readonly json: string;
}

/** Runs a command with the whole document as JSON on its standard input, at the start and after each change. */
export async function watchDocument(
  context: CommandContext,
  prefix: Buffer,
  command: readonly string[],
  debounceMs: number | undefined,
): Promise<void> {
  const runner = jobRunnerFor(context, command);
  const over = new AbortController();
  const versions = validVersions(
    context,
    prefix,
    prefixStates(context, prefix, { debounceMs, signal: over.signal }),
  );
  const retry = new RetryPause();
  let pending: Promise<IteratorResult<Version, void>> | undefined;
  let latest: Version | undefined;
  try {
    for (;;) {
      pending ??= versions.next();
      const next = await context.io.orInterrupted(retry.or(pending));
      if (next !== "retry") {
        if (next?.value === undefined) return;
        pending = undefined;
        latest = next.value;
      }
      const { revision, json } = latest!;
      const env = { SUNDIAL_KIND: "state", SUNDIAL_REVISION: String(revision), SUNDIAL_POSITION: undefined };
      const { code, how, wasInterrupted } = await runner.run({ env, input: `${json}\n` });
      if (wasInterrupted) return;
      if (code === 0) retry.reset();
      else await context.note(`the command for revision ${revision} ended with ${how}; ${retry.schedule()}`);
    }
  } finally {
    over.abort();
    runner.close();
  }
}

/** Reports and skips each state whose keys form no document. */
async function* validVersions(
  context: CommandContext,
  prefix: Buffer,
  states: AsyncIterable<PrefixState>,
): AsyncGenerator<Version, void> {
  for await (const { revision, pairs } of states) {
    try {
      yield { revision, json: jsonOfDocument(documentOf(prefix, pairs)) };
    } catch (error) {
      if (!(error instanceof DocumentError)) throw error;
      await context.note(`the command is not run for revision ${revision}: ${error.message}`);
    }
  }
}
