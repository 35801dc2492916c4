import { TextBuffer } from "../../../base/text-buffer.ts";
import type { CommandContext } from "../command-context.ts";
import { type Page, pageJson } from "./page-json.ts";
import { paint, type Style } from "./paint.ts";
import { Progress } from "./progress.ts";
import { renderTable, type Table } from "./table.ts";

/** How the items of a long list are shown. */
export interface ListFormat<Item> {
  /** The name of the JSON field that holds the items. It also labels the progress line. */
  readonly name: string;
  readonly titles: Table["titles"];
  /** Returns an item's columns. In a pipe, they are printed on one line, separated by tabs. */
  readonly cells: (item: Item) => readonly string[];
  /** Adds the line that `cells` gives in a pipe, for a format that can do so faster. */
  readonly addLine?: (item: Item, output: TextBuffer) => void;
  readonly json: (item: Item) => Record<string, unknown>;
  /** Builds the table for `--output table`. By default, it is built from `titles` and `cells`. */
  readonly table?: (items: readonly Item[]) => Table;
  readonly style?: (item: Item) => Style | undefined;
}

/**
 * Prints a list as it arrives. A terminal gets columns under titles.
 * @returns the number of items, which is incomplete if the reader closed the pipe
 */
export function printList<Item>(
  { io: { stdout, stderr }, options: { output } }: CommandContext,
  pages: AsyncIterable<Page<Item>> | Iterable<Page<Item>>,
  format: ListFormat<Item>,
): Promise<number> {
  const { titles, cells, style } = format;
  return Progress.of(stderr, format.name, async (progress) => {
    let count = 0;
    async function* counted(): AsyncGenerator<Page<Item>> {
      for await (const page of pages) {
        yield page;
        count += page.items.length;
        if (stdout.isClosed && count > 0) return;
        if (!stdout.isTerminal) progress.add(page.items.length);
      }
    }
    if (output === "json") {
      for await (const piece of pageJson(format.name, counted(), format.json)) await stdout.write(piece);
    } else if (output === "table") {
      const all: Item[] = [];
      for await (const { items } of counted()) all.push(...items);
      await stdout.write(renderTable(format.table?.(all) ?? { titles, rows: all.map(cells) }));
    } else if (stdout.isTerminal) {
      for await (const { items } of counted()) {
        const [head, ...lines] = renderTable({ titles, rows: items.map(cells) }).split("\n");
        const hasHead = count === 0 && items.length > 0 && titles.length > 1;
        const shown = items.map((item, at) => `${paint(stdout, style?.(item), lines[at]!)}\n`);
        await stdout.write((hasHead ? `${paint(stdout, "bold", head!)}\n` : "") + shown.join(""));
      }
    } else {
      const lines = new TextBuffer();
      const { addLine = (item: Item) => lines.addText(`${cells(item).join("\t")}\n`) } = format;
      for await (const { items } of counted()) {
        for (const item of items) addLine(item, lines);
        await stdout.write(lines.take());
      }
    }
    return count;
  });
}
