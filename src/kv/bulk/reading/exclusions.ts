import { resolve, sep } from "node:path";
import { AFTER_SLASH, matches } from "../../../base/wildcard.ts";
import { keyAfter } from "../../client/arguments/key-value-bytes.ts";
import { boundsOf } from "../../client/arguments/read-arguments.ts";
import type { KvSpanOptions } from "../../client/keys/transaction.ts";
import type { KvClient } from "../../client/kv-client.ts";
import type { KeySpan } from "../../protocol/arguments.ts";
import type { Findings } from "../base/findings.ts";
import { includedRanges, levelsOf } from "./included-ranges.ts";
import type { EntryPage } from "./store-reader.ts";

interface Pattern {
  /** The pattern as the user wrote it. */
  readonly text: string;
  readonly elements: readonly string[];
}

const ANY_LEVELS = /(?<=^|\/)\*\*\//;

/**
 * The patterns of excluded keys. A pattern matches whole segments of a key, at any depth, and everything below them. So
 * `tmp` matches `tmp`, `a/tmp` and `a/tmp/b`, but not `a/tmp2`.
 */
export class Exclusions {
  private readonly patterns: readonly Pattern[];
  private readonly unmatched: Set<string>;

  /** @param optional  further patterns, which never count as unmatched */
  constructor(required: readonly string[] = [], optional: readonly string[] = []) {
    const patterns = [...required, ...optional];
    this.patterns = patterns.map((text) => ({ text, elements: ["*", ...elementsOf(text)] }));
    this.unmatched = new Set(required);
  }

  /** All patterns, as the user wrote them. */
  get texts(): string[] {
    return this.patterns.map(({ text }) => text);
  }

  get isEmpty(): boolean {
    return this.patterns.length === 0;
  }

  has(key: Buffer): boolean {
    return this.matchesAny(this.patterns, key);
  }

  /** Whether every key that starts with `prefix` is excluded. */
  hasAll(prefix: Buffer): boolean {
    return this.matchesAll(this.patterns, prefix);
  }

  /** Returns the widest excluded level above a key, or else the key alone. Returns undefined if the key is not excluded. */
  rangeAround(key: Buffer): KeySpan | undefined {
    if (!this.has(key)) return undefined;
    const prefix = levelsOf(key).find((level) => this.hasAll(level));
    return prefix === undefined ? { start: key, end: keyAfter(key) } : boundsOf({ prefix });
  }

  /** Returns the parts of a key range that must be read. See `includedRanges`. */
  async rangesToRead(kv: KvClient, span: KvSpanOptions): Promise<KeySpan[]> {
    return this.isEmpty ? [boundsOf(span)] : includedRanges(kv, span, (prefix) => this.hasAll(prefix));
  }

  /** Returns the tests for paths relative to `directory`. As in tar, a pattern may start with the directory's own path. */
  inDirectory(directory: string): Pick<Exclusions, "has" | "hasAll"> {
    const patterns = [...this.patterns];
    for (const { text, rest } of this.startingWithPath(directory))
      patterns.push({ text, elements: elementsOf(rest) });
    return {
      has: (path) => this.matchesAny(patterns, path),
      hasAll: (path) => this.matchesAll(patterns, path),
    };
  }

  /** Yields the patterns that start with the path of `directory`, each with the part that follows the path. */
  *startingWithPath(directory: string): Generator<{ text: string; rest: string }, void> {
    const root = resolve(directory);
    for (const { text } of this.patterns)
      for (const { index } of text.matchAll(/(?<=.)\/(?=.)/g)) {
        const start = text.slice(0, index).replace(/^\*+\//, "");
        if (resolve(start) === root || root.replaceAll(sep, "/").endsWith(`/${start}`))
          yield { text, rest: text.slice(index + 1) };
      }
  }

  /** Tries the patterns on a listing, and reads it only until each pattern has matched. */
  async tryOn(pages: AsyncIterable<EntryPage>): Promise<void> {
    if (this.unmatched.size === 0) return;
    for await (const { entries } of pages)
      for (const { key } of entries) if (this.has(key) && this.unmatched.size === 0) return;
  }

  /** Reports each pattern that is not optional and has matched nothing so far, because it may be mistyped. */
  reportUnmatched(findings: Findings): void {
    for (const text of this.unmatched) findings.add("unmatchedPattern", text);
  }

  private matchesAny(patterns: readonly Pattern[], key: Buffer): boolean {
    if (this.isEmpty) return false;
    const characters = [...`/${key}/`];
    return this.recordMatches(patterns.filter(({ elements }) => matches(elements, characters)));
  }

  private matchesAll(patterns: readonly Pattern[], prefix: Buffer): boolean {
    const characters = [...`/${prefix}`];
    // A pattern that ends with a star also matches the rest of an unfinished segment, so it needs no final slash.
    const openEnded = ({ elements }: Pattern): readonly string[] =>
      elements.at(-3) === "*" ? elements.slice(0, -2) : elements;
    return this.recordMatches(patterns.filter((pattern) => matches(openEnded(pattern), characters)));
  }

  private recordMatches(matching: readonly Pattern[]): boolean {
    for (const { text } of matching) this.unmatched.delete(text);
    return matching.length > 0;
  }
}

/** Converts a pattern for `matches`, anchored at the first segment of a key that is enclosed in slashes. */
function elementsOf(pattern: string): string[] {
  const parts = pattern.replace(/^\.?\/|\/$/g, "").split(ANY_LEVELS);
  const elements = parts.flatMap((part, at) => (at === 0 ? [...part] : ["*", AFTER_SLASH, ...part]));
  return ["/", ...elements, "/", "*"];
}
