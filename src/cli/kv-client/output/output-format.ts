/**
 * This folder formats results as plain text, JSON or tables, and reports progress and errors. Start reading at
 * `render`, and at `listing.ts` for long lists.
 */
import type { OutputFormat } from "../command-context.ts";
import type { Table } from "./table.ts";

/**
 * The functions that render a command's result, one for each `--output` format. If `simple` or `table` is missing, the
 * other one is used for both formats.
 */
export type Views = { readonly json: () => unknown } & (
  | { readonly simple: () => string; readonly table?: undefined }
  | { readonly simple?: () => string; readonly table: () => Table }
);

/** Renders a result in the given format. The text ends with a newline. */
export async function render(format: OutputFormat, views: Views): Promise<string> {
  if (format === "json") return `${JSON.stringify(views.json())}\n`;
  if (views.table === undefined) return views.simple();
  if (format === "simple" && views.simple !== undefined) return views.simple();
  const { renderTable } = await import("./table.ts");
  return renderTable(views.table());
}
