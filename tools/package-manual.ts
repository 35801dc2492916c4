/** Adapts the manual's pages to a package that contains only some of them. */
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

/** Matches a code block, which must stay unchanged, or a link with a relative path. */
const CODE_OR_LINK = /^```.*?^```$|\[([^[\]]+)\]\(([\w./-]+)(#[\w-]+)?\)/gms;

export function editFile(path: string, change: (text: string) => string): void {
  writeFileSync(path, change(readFileSync(path, "utf8")));
}

/** @param newPathOf  returns a link's new path, or undefined to replace the link with its text */
export function mapLinks(text: string, newPathOf: (path: string) => string | undefined): string {
  return text.replace(CODE_OR_LINK, (whole, label: string, path: string | undefined, anchor = "") => {
    if (path === undefined) return whole;
    const newPath = newPathOf(path);
    return newPath === undefined ? label : `[${label}](${newPath}${anchor})`;
  });
}

/** Removes the links to files that the package in `directory` lacks, and copies `firstPage` to its README. */
export function finishManual(directory: string, firstPage: string): void {
  for (const name of readdirSync(directory, { recursive: true, encoding: "utf8" })) {
    if (!name.endsWith(".md")) continue;
    const page = join(directory, name);
    editFile(page, (text) =>
      mapLinks(text, (path) => (existsSync(join(dirname(page), path)) ? path : undefined)),
    );
  }
  const text = readFileSync(join(directory, firstPage), "utf8");
  const readme = mapLinks(text, (path) => join(dirname(firstPage), path));
  writeFileSync(join(directory, "README.md"), readme);
}
