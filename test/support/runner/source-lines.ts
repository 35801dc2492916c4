import { existsSync, readFileSync } from "node:fs";
import { SourceMap } from "node:module";
import { fileURLToPath } from "node:url";

const PLACE_IN_BUNDLE = /(file:\/\/\S+?\.mjs):(\d+):(\d+)/g;

/**
 * Rewrites stack traces of bundles so that they name the sources. Node's `--enable-source-maps` would load
 * the maps in every process, also in the hundreds in which nothing fails.
 */
export function withSourceLines(text: string): string {
  const maps = new Map<string, SourceMap | undefined>();
  return text.replace(PLACE_IN_BUNDLE, (place, url: string, line: string, column: string) => {
    if (!maps.has(url)) maps.set(url, readMap(new URL(`${url}.map`)));
    const entry = maps.get(url)?.findEntry(Number(line) - 1, Number(column) - 1);
    if (entry === undefined || !("originalSource" in entry)) return place;
    const source = fileURLToPath(new URL(entry.originalSource, url));
    return `${source}:${entry.originalLine + 1}:${entry.originalColumn + 1}`;
  });
}

function readMap(file: URL): SourceMap | undefined {
  return existsSync(file) ? new SourceMap(JSON.parse(readFileSync(file, "utf8"))) : undefined;
}
