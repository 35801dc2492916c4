/** A number of keys, and the bytes of these keys and their values. */
export interface Usage {
  keys: number;
  bytes: number;
}

export interface LevelUsage extends Usage {
  /** The prefix that the keys share, up to and including a separator. */
  readonly level: Buffer;
}

/** Adds up the sizes of keys by level. It keeps one sum for each level, and nothing for each key. */
export class UsageByLevel {
  readonly total: Usage = { keys: 0, bytes: 0 };
  /** The sums, by the level's name in latin1. */
  private readonly levels = new Map<string, Usage>();
  private readonly prefixLength: number;
  private readonly separator: number;
  private readonly depth: number;

  /**
   * @param prefixLength  the length of the prefix that all keys share; separators within it start no level
   * @param depth  how many levels of each key are counted
   */
  constructor(prefixLength: number, separator: number, depth: number) {
    this.prefixLength = prefixLength;
    this.separator = separator;
    this.depth = depth;
  }

  add(key: Buffer, valueBytes: number): void {
    const bytes = key.length + valueBytes;
    countKey(this.total, bytes);
    let end = this.prefixLength;
    for (let depth = 0; depth < this.depth; depth++) {
      end = key.indexOf(this.separator, end) + 1;
      if (end === 0) return;
      const name = key.toString("latin1", 0, end);
      const usage = this.levels.get(name);
      if (usage === undefined) this.levels.set(name, { keys: 1, bytes });
      else countKey(usage, bytes);
    }
  }

  /** Returns the levels by size. Levels of equal size stay in the order of their first keys, a parent before its child. */
  largestFirst(): LevelUsage[] {
    const levels = Array.from(this.levels, ([name, { keys, bytes }]) => ({
      level: Buffer.from(name, "latin1"),
      keys,
      bytes,
    }));
    return levels.sort((a, b) => b.bytes - a.bytes);
  }
}

function countKey(usage: Usage, bytes: number): void {
  usage.keys += 1;
  usage.bytes += bytes;
}
