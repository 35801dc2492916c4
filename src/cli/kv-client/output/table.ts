/** Rows of text under titles. A title that begins with `>` has its column aligned to the right. */
export interface Table {
  readonly titles: readonly string[];
  readonly rows: readonly (readonly string[])[];
}

const GAP = "  ";

/** @returns lines with columns as wide as they need to be, each line ending with a newline */
export function renderTable({ titles, rows }: Table): string {
  const names = titles.map((title) => title.replace(/^>/, ""));
  const widths = names.map((name, column) =>
    rows.reduce((width, row) => Math.max(width, row[column]?.length ?? 0), name.length),
  );
  const padded = (cell: string, column: number): string => {
    if (titles[column]!.startsWith(">")) return cell.padStart(widths[column]!);
    return column === titles.length - 1 ? cell : cell.padEnd(widths[column]!);
  };
  return [names, ...rows].map((cells) => `${cells.map(padded).join(GAP).trimEnd()}\n`).join("");
}
