/** Connects the manual's list of entry points to the generated pages, which exist only on the site. */
import { posix } from "node:path";
import { LIBRARIES, type Library } from "../../tools/manifest.ts";
import { API_FOLDER, API_INDEX } from "./paths.ts";

/** Returns the name of a library's folder in `dist/`, which TypeDoc uses for its module. */
export function moduleNameOf({ file }: Library): string {
  return posix.basename(posix.dirname(file));
}

export function apiPageOf(library: Library): string {
  return `${API_FOLDER}/${moduleNameOf(library)}.md`;
}

/** In each entry point's row, links its name to its page, and every other name in code style to its section. */
export function linkEntryPoints(text: string): string {
  const lines = text.split("\n");
  for (const library of LIBRARIES) {
    const at = lines.findIndex((line) => line.startsWith(`| \`${library.specifier}\` |`));
    if (at === -1) throw new Error(`${API_INDEX} needs a row for ${library.specifier}`);
    const page = posix.relative(posix.dirname(API_INDEX), apiPageOf(library));
    lines[at] = lines[at]!.replace(/`([^`]+)`/g, (code: string, name: string) =>
      name === library.specifier ? `[${code}](${page})` : `[${code}](${page}#${name.toLowerCase()})`,
    );
  }
  return lines.join("\n");
}
