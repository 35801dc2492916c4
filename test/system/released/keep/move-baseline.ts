/** The edits that make a recorded release the baseline. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** Empties each exported list or table in a source file. */
function withEmptyLists(source: string): string {
  return source.replace(/^(export const .* = [[{])(?:.*|\n[\s\S]*?^)([\]}];)$/gm, "$1$2");
}

/** Lists the release, closes the exceptions for the previous baseline, and starts the changelog's next section. */
export function moveBaseline(root: string, version: string, commit: string): void {
  const edit = (file: string, change: (text: string) => string): void =>
    writeFileSync(join(root, file), change(readFileSync(join(root, file), "utf8")));
  edit("test/system/compatibility/allowed-changes.ts", withEmptyLists);
  edit("test/system/compatibility/differences.ts", withEmptyLists);
  edit("CHANGELOG.md", (text) =>
    /^## Unreleased$/m.test(text) ? text : text.replace(/^## /m, "## Unreleased\n\n## "),
  );
  edit(
    "test/system/released/releases.json",
    (text) => `${JSON.stringify({ ...JSON.parse(text), [version]: commit }, null, 2)}\n`,
  );
}
