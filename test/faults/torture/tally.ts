import type { FaultKind } from "./faults/fault.ts";

/** What came of the faults of one kind. */
export interface KindRecord {
  /** How often one came to bear. */
  struck: number;
  /** How often one came to nothing: no server wrote to its disk meanwhile, or a new member was given up. */
  missed: number;
  /** The longest time between two acknowledged writes around such a fault, whatever else went wrong beside it. */
  longestSilenceMs: number;
}

/** Counts faults, and what clients felt of them. */
export class Tally {
  private readonly records = new Map<FaultKind, KindRecord>();

  constructor(kinds: readonly FaultKind[]) {
    for (const kind of kinds) this.records.set(kind, { struck: 0, missed: 0, longestSilenceMs: 0 });
  }

  get faults(): number {
    return [...this.records.values()].reduce((sum, { struck }) => sum + struck, 0);
  }

  /** How often each kind has come to bear. */
  get struck(): ReadonlyMap<FaultKind, number> {
    return new Map([...this.records].map(([kind, { struck }]) => [kind, struck]));
  }

  add(kind: FaultKind, hasStruck: boolean, silenceMs: number): void {
    const record = this.of(kind);
    if (hasStruck) {
      record.struck += 1;
      record.longestSilenceMs = Math.max(record.longestSilenceMs, silenceMs);
    } else {
      record.missed += 1;
    }
  }

  of(kind: FaultKind): KindRecord {
    return this.records.get(kind)!;
  }
}
