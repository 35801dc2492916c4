import { quoteName } from "./config-tree.ts";

const LISTED_MAX = 20;

/** The places in a file that share a problem. */
interface Places {
  readonly firstLine: number;
  readonly listed: string[];
  hasMore: boolean;
}

/**
 * Collects the places where an application may read a configuration file differently from `import`. Such a file is valid, so
 * `--strict` accepts it. A warning contains no value, because the file often holds passwords.
 */
export class ConfigWarnings {
  /** The keys and maps whose names have become part of a comment's text. */
  private readonly hiddenPaths = new Set<string>();
  private readonly problems = new Map<string, Places>();

  addHiddenPath(path: string): void {
    this.hiddenPaths.add(path);
  }

  /** Whether a comment has hidden the name of this key, or of a map that contains it. */
  isHiddenByComment(key: Buffer): boolean {
    if (this.hiddenPaths.size === 0) return false;
    let prefix = "";
    for (const name of key.toString().split("/")) {
      if (this.hiddenPaths.has(prefix + name)) return true;
      prefix += `${name}/`;
    }
    return false;
  }

  add(problem: string, line: number, key?: string): void {
    const places = this.problems.get(problem) ?? { firstLine: line, listed: [], hasMore: false };
    this.problems.set(problem, places);
    const place = key === undefined ? `line ${line}` : `${quoteName(key)} (line ${line})`;
    if (places.listed.includes(place)) return;
    if (places.listed.length < LISTED_MAX) places.listed.push(place);
    else places.hasMore = true;
  }

  /** Returns one message for each problem, with its first few places. */
  messages(fileName: string): string[] {
    return [...this.problems].map(
      ([problem, { firstLine, listed, hasMore }]) =>
        `${fileName}:${firstLine}: ${problem}: ${listed.join(", ")}${hasMore ? " and more" : ""}`,
    );
  }
}
