import { createRequire } from "node:module";

/** Rows of text under titles. A title that begins with `>` has its column aligned to the right. */
export interface Table {
  readonly titles: readonly string[];
  readonly rows: readonly (readonly string[])[];
}

const GAP = "  ";

let stringWidth: typeof import("string-width").default | undefined;

/** Returns the columns that a text takes on a terminal. The library is slow to load, so ASCII does without it. */
function widthOf(text: string): number {
  if (/^[ -~]*$/.test(text)) return text.length;
  stringWidth ??= createRequire(import.meta.url)("string-width").default;
  return stringWidth!(text);
}

/** @returns lines with columns as wide as they need to be, each line ending with a newline */
export function renderTable({ titles, rows }: Table): string {
  const names = titles.map((title) => title.replace(/^>/, ""));
  const widths = names.map((name, column) =>
    rows.reduce((width, row) => Math.max(width, widthOf(row[column] ?? "")), widthOf(name)),
  );
  const padded = (cell: string, column: number): string => {
    const padding = " ".repeat(widths[column]! - widthOf(cell));
    if (titles[column]!.startsWith(">")) return padding + cell;
    return column === titles.length - 1 ? cell : cell + padding;
  };
  return [names, ...rows].map((cells) => `${cells.map(padded).join(GAP).trimEnd()}\n`).join("");
}
