import type { CommandContext } from "../command-context.ts";
import { render } from "../output/output-format.ts";

export async function compact(context: CommandContext, revision: number): Promise<void> {
  const oldest = await context.connect().compact(revision);
  const text = await render(context.options.output, {
    simple: () => `OK the oldest revision that can be read is ${oldest}\n`,
    json: () => ({ status: "OK", oldest }),
    table: () => ({ titles: [">OLDEST"], rows: [[String(oldest)]] }),
  });
  context.io.stdout.reportWrite();
  await context.io.stdout.write(text);
}
