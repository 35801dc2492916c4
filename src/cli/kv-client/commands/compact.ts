import type { CommandContext } from "../command-context.ts";
import { render } from "../output/output-format.ts";
import { resolveRevision } from "../time/resolve.ts";
import type { RevisionOrTime } from "../time/time-text.ts";

export async function compact(context: CommandContext, given: RevisionOrTime): Promise<void> {
  const revision = await resolveRevision(context, given);
  const oldest = await context.connect().compact(revision);
  const text = await render(context.options.output, {
    simple: () => `OK the oldest revision that can be read is ${oldest}\n`,
    json: () => ({ status: "OK", oldest }),
    table: () => ({ titles: [">OLDEST"], rows: [[String(oldest)]] }),
  });
  context.io.stdout.reportWrite();
  await context.io.stdout.write(text);
}
