import type { KvHistoryOptions, KvVersion } from "../../../kv/client/keys/entries.ts";
import { changeJson } from "../../../kv/client/keys/json-views.ts";
import type { CommandContext } from "../command-context.ts";
import { formatData, keyNotFound, parseData } from "../data-text.ts";
import { printList } from "../output/listing.ts";
import type { Page } from "../output/page-json.ts";

export async function history(
  context: CommandContext,
  keyText: string,
  options: Pick<KvHistoryOptions, "limit" | "revision" | "serializable">,
): Promise<void> {
  const { hex } = context.options;
  const key = parseData(keyText, hex);
  let isCutOff = false;
  async function* pages(): AsyncGenerator<Page<KvVersion>> {
    for await (const page of context.connect().history(key, options)) {
      ({ isCutOff } = page);
      yield {
        items: page.changes,
        more: page.next !== undefined,
        revision: page.changes[0]?.modRevision ?? 0,
      };
    }
  }
  const count = await printList(context, pages(), {
    name: "changes",
    titles: [">REVISION", "CHANGE", "VALUE"],
    cells: ({ modRevision, kind, value }) => [String(modRevision), kind, formatData(value, hex)],
    json: (change) => changeJson(change, { hex }),
    style: ({ kind }) => (kind === "delete" ? "red" : undefined),
  });
  if (isCutOff)
    await context.note("older changes, if there were any, were compacted or are too far back to search");
  if (count === 0) throw keyNotFound([key], hex, options.revision);
}
