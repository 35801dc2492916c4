/** Applies the list of intended changes to a comparison. */
import {
  INTENDED_CHANGES,
  type IntendedChange,
  type NameChange,
  type TextChange,
} from "./intended-changes.ts";

export function changedNames(kind: NameChange["kind"]): string[] {
  return INTENDED_CHANGES.flatMap((change) => (change.kind === kind ? [change.name] : []));
}

export function textChanges(kind: TextChange["kind"]): TextChange[] {
  return INTENDED_CHANGES.filter((change): change is TextChange => change.kind === kind);
}

export function withChanges(text: string, changes: readonly TextChange[]): string {
  return changes.reduce((edited, { released, today }) => edited.replace(released, () => today), text);
}

/** Returns the entries whose text is in no line of the changelog's first section, which is "Unreleased" until a release names it. */
export function unannounced(changes: readonly IntendedChange[], changelog: string): IntendedChange[] {
  const section = changelog.split(/^## /m)[1] ?? "";
  const lines = section.split("\n");
  return changes.filter(
    (change) => change.changelog.trim() === "" || !lines.some((line) => line.includes(change.changelog)),
  );
}

/** Compares results with the baseline's, and remembers which intended changes were needed. */
export class ResultComparison {
  private readonly changes: readonly TextChange[];
  private readonly needed = new Set<TextChange>();

  constructor(changes: readonly TextChange[]) {
    this.changes = changes;
  }

  /**
   * Whether today's result is the released result, apart from intended changes. A change may show on only one engine,
   * or with only one pair of client and server, so any subset of a step's changes is accepted.
   *
   * @param isToday  whether today's result equals an expected result
   */
  matches(at: string, released: string, isToday: (expected: string) => boolean): boolean {
    const candidates = subsetsOf(this.changes.filter((change) => change.at === at));
    const found = candidates.find((changes) => isToday(withChanges(released, changes)));
    for (const change of found ?? []) this.needed.add(change);
    return found !== undefined;
  }

  /** The changes that no result has needed so far. */
  get stale(): TextChange[] {
    return this.changes.filter((change) => !this.needed.has(change));
  }
}

/** Lists each subset after all of its own subsets. */
function subsetsOf<Item>(items: readonly Item[]): Item[][] {
  const subsets: Item[][] = [[]];
  for (const item of items) subsets.push(...subsets.map((subset) => [...subset, item]));
  return subsets;
}
