import { parseSpan } from "../arguments/span-arguments.ts";
import type { CommandContext } from "../command-context.ts";
import { render } from "../output/output-format.ts";
import { resolveOptions } from "../time/resolve.ts";
import type { RevisionOrTime } from "../time/time-text.ts";

export interface CountOptions {
  readonly prefix?: string;
  readonly withLocks?: boolean;
  readonly withoutLocks?: boolean;
  readonly revision?: RevisionOrTime;
  readonly serializable?: boolean;
}

export async function count(
  context: CommandContext,
  start: string | undefined,
  end: string | undefined,
  { prefix, ...reading }: CountOptions,
): Promise<void> {
  const span = await parseSpan(context, start, end, prefix);
  const keys = await context.connect().count({ ...(await resolveOptions(context, reading)), ...span });
  const text = await render(context.options.output, {
    simple: () => `${keys}\n`,
    json: () => ({ count: keys }),
    table: () => ({ titles: [">KEYS"], rows: [[String(keys)]] }),
  });
  await context.io.stdout.write(text);
}
