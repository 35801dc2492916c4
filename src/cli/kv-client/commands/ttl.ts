import { entryJson } from "../../../kv/client/keys/json-views.ts";
import type { CommandContext } from "../command-context.ts";
import { formatData, keyNotFound, parseData } from "../data-text.ts";
import { render } from "../output/output-format.ts";
import { leftText } from "../output/pair-views.ts";

export async function ttl(
  { io, options: { hex, output }, connect }: CommandContext,
  keyText: string,
): Promise<void> {
  const key = parseData(keyText, hex);
  const entry = await connect().entry(key);
  if (entry === undefined) throw keyNotFound([key], hex);
  const text = await render(output, {
    simple: () => `${leftText(entry)}\n`,
    json: () => ({ ...entryJson(entry, { values: false, hex }), lease: entry.lease ?? null }),
    table: () => ({
      titles: ["KEY", ">TTL", "LEASE"],
      rows: [[formatData(entry.key, hex), leftText(entry), entry.lease?.id ?? ""]],
    }),
  });
  await io.stdout.write(text);
}
