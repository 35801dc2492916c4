/** The edits that make a recorded release the baseline. */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** The parts of a release's folder that only the baseline needs. The rest is stored data, which stays. */
const BASELINE_ONLY = [
  "package.tar.br",
  "dependencies",
  "drivers",
  "kv_client.json",
  "http.json",
  "tasks.json",
];
const LIST = /(?<=^export const INTENDED_CHANGES\b.*? = )\[[\s\S]*/m;
const OPTIONS = /(?<=^export const UPGRADE_OPTIONS\b.*? = )\{[\s\S]*?\};/m;

/** Lists the release, deletes the previous baseline's programs and intended changes, and starts the changelog's next section. */
export function moveBaseline(root: string, version: string, commit: string): void {
  const edit = (file: string, change: (text: string) => string): void =>
    writeFileSync(join(root, file), change(readFileSync(join(root, file), "utf8")));
  const folder = join(root, "test/system/released");
  const previous = Object.keys(JSON.parse(readFileSync(join(folder, "releases.json"), "utf8"))).at(-1)!;
  for (const name of BASELINE_ONLY) rmSync(join(folder, previous, name), { recursive: true, force: true });
  edit("test/system/compatibility/intended-changes.ts", (text) =>
    text.replace(LIST, "[];\n").replace(OPTIONS, "{};"),
  );
  edit("CHANGELOG.md", (text) =>
    /^## Unreleased$/m.test(text) ? text : text.replace(/^## /m, "## Unreleased\n\n## "),
  );
  edit(
    "test/system/released/releases.json",
    (text) => `${JSON.stringify({ ...JSON.parse(text), [version]: commit }, null, 2)}\n`,
  );
}
