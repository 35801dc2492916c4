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
  /** The key prefixes of the maps in which a comment has become part of a name. */
  private readonly commentedMaps = new Set<string>();
  private readonly problems = new Map<string, Places>();

  /** @param prefix  the start of the map's keys, which is empty or ends with a slash */
  addCommentedMap(prefix: string): void {
    this.commentedMaps.add(prefix);
  }

  /** Whether a comment may have changed the name of this key, or of a map that contains it. */
  mayCommentHide(key: Buffer): boolean {
    if (this.commentedMaps.size === 0) return false;
    let prefix = "";
    for (const name of key.toString().split("/")) {
      if (this.commentedMaps.has(prefix)) return true;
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
