/** Prints a Markdown table whose first column has labels, and whose other columns have figures. */
export function printTable(
  headings: readonly string[],
  rows: readonly (readonly (string | number)[])[],
): void {
  const rule = headings.map((_, column) => (column === 0 ? "---" : "--:"));
  for (const row of [headings, rule, ...rows]) console.log(`| ${row.join(" | ")} |`);
}
