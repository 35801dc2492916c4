/** Adapts the manual's pages to a package that contains only some of them. */
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { MANIFEST } from "./manifest.ts";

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

/**
 * Points the links to files that the package in `directory` lacks at the release's tag in the repository, or removes them if
 * the repository has no URL. It then copies `firstPage` to the package's README.
 */
export function finishManual(
  directory: string,
  firstPage: string,
  { homepage, version }: Pick<typeof MANIFEST, "homepage" | "version"> = MANIFEST,
): void {
  for (const name of readdirSync(directory, { recursive: true, encoding: "utf8" })) {
    if (!name.endsWith(".md")) continue;
    const newPathOf = (path: string): string | undefined => {
      const file = join(dirname(name), path);
      if (existsSync(join(directory, file))) return path;
      return homepage === undefined ? undefined : `${homepage}/blob/v${version}/${file}`;
    };
    editFile(join(directory, name), (text) => mapLinks(text, newPathOf));
  }
  const text = readFileSync(join(directory, firstPage), "utf8");
  const readme = mapLinks(text, (path) => join(dirname(firstPage), path));
  writeFileSync(join(directory, "README.md"), readme);
}
