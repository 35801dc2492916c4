/**
 * This folder formats results as plain text, JSON or tables, and reports progress and errors. Start reading at
 * `render`, and at `listing.ts` for long lists.
 */
import type { Table } from "./table.ts";

export const OUTPUT_FORMATS = ["simple", "json", "table"] as const;
export type OutputFormat = (typeof OUTPUT_FORMATS)[number];

/** The functions that render a command's result, one for each `--output` format. */
export interface Views {
  readonly simple: () => string;
  readonly json: () => unknown;
  readonly table: () => Table;
}

/** Renders a result in the given format. The text ends with a newline. */
export async function render(format: OutputFormat, views: Views): Promise<string> {
  switch (format) {
    case "simple":
      return views.simple();
    case "json":
      return `${JSON.stringify(views.json())}\n`;
    case "table": {
      const { renderTable } = await import("./table.ts");
      return renderTable(views.table());
    }
  }
}
