/** Checks the relative links of Markdown pages, in the repository or in an unpacked package. */
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import * as assert from "uvu/assert";

function proseOf(file: string): string {
  return readFileSync(file, "utf8").replace(/^```.*?^```$/gms, "");
}

/** Returns the anchors that GitHub gives to the headings. */
function anchorsOf(file: string): string[] {
  return [...proseOf(file).matchAll(/^#+ (.*)$/gm)].map(([, heading]) =>
    heading!
      .toLowerCase()
      .replace(/[^\p{L}\p{N}\s_-]/gu, "")
      .replaceAll(" ", "-"),
  );
}

function problemOf(root: string, page: string, target: string): string | undefined {
  const [path, anchor] = target.split("#");
  const linked = path === "" ? page : join(dirname(page), path!);
  const file = join(root, linked);
  if (linked.startsWith("..") || !existsSync(file)) return `${page}: there is no ${target}`;
  if (anchor === undefined || statSync(file).isDirectory()) return undefined;
  return anchorsOf(file).includes(anchor) ? undefined : `${page}: ${target} has no such heading`;
}

/**
 * Describes each link that leaves `root`, or leads to a missing file or heading.
 * @param pages  paths relative to `root`
 */
export function brokenLinks(root: string, pages: readonly string[]): string[] {
  assert.ok(pages.length > 0, `${root} has no pages`);
  return pages.flatMap((page) =>
    [...proseOf(join(root, page)).matchAll(/\]\(([^)\s]+)\)/g)]
      .map(([, target]) => target!)
      .filter((target) => !/^\w+:/.test(target))
      .flatMap((target) => problemOf(root, page, target) ?? []),
  );
}

/** Lists the Markdown pages under `root`, also through symbolic links, except those of bundled dependencies. */
export function pagesUnder(root: string, folder: string = ""): string[] {
  return readdirSync(join(root, folder)).flatMap((name) => {
    const path = join(folder, name);
    if (name === "node_modules") return [];
    if (statSync(join(root, path)).isDirectory()) return pagesUnder(root, path);
    return name.endsWith(".md") ? [path] : [];
  });
}
