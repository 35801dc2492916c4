/** What a bulk change finds out about keys and patterns, apart from the writes that it plans. */

/** The reasons for a finding, by their effect on the change. */
const REASONS = {
  /** The change probably does harm, or cannot do its whole job. It stops before its first write. */
  refused: [
    "unmatchedPattern",
    "pathPattern",
    "sibling",
    "joinedName",
    "doubledSeparator",
    "wouldOverwriteLock",
    "wouldOverwriteLease",
    "replacedPermanently",
    "unknownExpiry",
    "possibleLock",
    "unmarkedLock",
    "unrecordedExpiry",
    "removesLease",
    "targetLosesLease",
    "targetGainsLease",
    "invalidKey",
    "valueTooLarge",
    "notAFile",
    "hiddenFile",
    "trimmedBinary",
    "cutShort",
    "pipedInput",
    "configDirectory",
    "renamedExport",
    "renamedExclusions",
    "otherPrefix",
    "wholeStore",
    "outsideExport",
    "prefixAsFilter",
    "otherLevel",
    "missingFiles",
    "belowEmptyDirectory",
    "nowADirectory",
    "valueAndMap",
    "copiesOntoMap",
    "emptyExport",
    "usedDirectory",
  ],
  /** The key should have been handled, but was not. The result is incomplete. */
  failed: [
    "changed",
    "overlapped",
    "tooLarge",
    "notAPath",
    "leadingSlash",
    "alsoADirectory",
    "unknownInTree",
  ],
  /** The key, or a part of it, is left out as intended. */
  skipped: [
    "lock",
    "excluded",
    "hadLease",
    "hasLease",
    "wouldDeleteLease",
    "expiringInput",
    "expiringInDocument",
    "outsidePrefix",
    "notStripped",
    "gatewayRecord",
    "notCovered",
    "newerThanInput",
    "consulFlags",
  ],
  /** A fact that changes no result. */
  remark: [
    "numberWithNewline",
    "unquotedAsString",
    "emptyDirectory",
    "besideMap",
    "writesMarkedKey",
    "rangeOfExport",
    "exportOfWholeStore",
    "newLease",
    "partialUndo",
    "possiblyPartialUndo",
    "startCompacted",
    "overlapUnchecked",
  ],
} as const;

export type Effect = keyof typeof REASONS;
export type Reason = (typeof REASONS)[Effect][number];

/** All findings that have one reason. */
export interface Finding {
  readonly reason: Reason;
  readonly effect: Effect;
  count: number;
  /** The first few keys, or patterns as strings. */
  readonly subjects: (Buffer | string)[];
  /** A fact that the reason needs, such as a server's message. */
  readonly detail: string | undefined;
}

const LISTED_MAX = 20;

/** Counts findings by reason, and remembers the first few subjects of each. */
export class Findings {
  private readonly byReason = new Map<Reason, Finding>();

  /** The findings, in the order in which their reasons first occurred. */
  get all(): Finding[] {
    return [...this.byReason.values()];
  }

  add(reason: Reason, subject?: Uint8Array | string, detail?: string): void {
    const finding = this.byReason.getOrInsertComputed(reason, () => ({
      reason,
      effect: effectOf(reason),
      count: 0,
      subjects: [],
      detail,
    }));
    finding.count += 1;
    if (subject === undefined || finding.count > LISTED_MAX) return;
    // Copy a key, because it may share its memory with large values.
    finding.subjects.push(typeof subject === "string" ? subject : Buffer.from(subject));
  }

  has(reason: Reason): boolean {
    return this.byReason.has(reason);
  }

  countOf(reason: Reason): number {
    return this.byReason.get(reason)?.count ?? 0;
  }

  total(...effects: readonly Effect[]): number {
    return this.all.reduce((sum, { effect, count }) => sum + (effects.includes(effect) ? count : 0), 0);
  }

  clear(): void {
    this.byReason.clear();
  }
}

function effectOf(reason: Reason): Effect {
  const effects = Object.keys(REASONS) as Effect[];
  return effects.find((effect) => (REASONS[effect] as readonly Reason[]).includes(reason))!;
}
