import type { ChangeReader } from "../../store/change-reader.ts";
import type { StampGroup } from "./stamp-page.ts";
import type { StampTable } from "./stamp-table.ts";

/** The limits for one step, which takes a few milliseconds. */
const STEP_LOOKUPS = 400;
const STEP_BYTES = 1 << 20;
/** The cost of decoding and encoding a page, in lookups. */
const PAGE_LOOKUPS = 20;

/** What is left of the work of one step. */
export interface PruningBudget {
  lookups: number;
  bytes: number;
}

export function pruningBudget(): PruningBudget {
  return { lookups: STEP_LOOKUPS, bytes: STEP_BYTES };
}

/** A pass over the pages in compacted history. */
interface Pass {
  pageNumber: number;
  /** The number of groups of the current page that have been examined, and those of them that are needed. */
  examined: number;
  kept: StampGroup[];
  /** The first existing record from the last examined group on. */
  nextRecord: number;
}

/**
 * Removes the groups whose records have all been removed from the disk. The groups of current keys remain.
 *
 * A pass begins when the pages in compacted history have doubled since the last pass, so the cost per change is
 * constant. No readable stamp changes, so each server prunes at its own pace.
 */
export class StampPruner {
  private readonly table: StampTable;
  private pass: Pass | undefined;
  /** The number of pages in compacted history that the last pass left. */
  private keptPages = 0;

  constructor(table: StampTable) {
    this.table = table;
  }

  /**
   * @param cleaned  the revision up to which superseded records have been removed
   * @param budget  pass the same budget again to continue a step that had to wait for the disk
   */
  step(
    cleaned: number,
    records: Pick<ChangeReader, "firstOnDisk">,
    budget: PruningBudget = pruningBudget(),
  ): void {
    // The group that contains the oldest readable revision must remain, so a page must end before that revision.
    const isCleaned = (pageNumber: number): boolean =>
      (this.table.firstOf(pageNumber + 1)?.firstRecord ?? Number.POSITIVE_INFINITY) <= cleaned;
    if (this.pass === undefined && !isCleaned(2 * this.keptPages)) return;
    this.pass ??= { pageNumber: 0, examined: 0, kept: [], nextRecord: 0 };
    const { pass } = this;
    while (isCleaned(pass.pageNumber)) {
      if (!this.examinePage(pass, records, budget)) return;
      pass.pageNumber = this.table.keepOnly(pass.pageNumber, pass.kept);
      pass.examined = 0;
      pass.kept = [];
      budget.lookups -= PAGE_LOOKUPS;
    }
    this.keptPages = pass.pageNumber;
    this.pass = undefined;
  }

  /** Continues with the groups of the current page. Returns false if the budget ends first. */
  private examinePage(
    pass: Pass,
    records: Pick<ChangeReader, "firstOnDisk">,
    budget: PruningBudget,
  ): boolean {
    const groups = this.table.groupsOf(pass.pageNumber);
    for (; pass.examined < groups.length; pass.examined++) {
      if (budget.lookups <= 0 || budget.bytes <= 0) return false;
      const group = groups[pass.examined]!;
      if (pass.nextRecord < group.firstRecord) {
        const found = records.firstOnDisk(group.firstRecord);
        pass.nextRecord = found.revision;
        budget.lookups -= 1;
        budget.bytes -= found.bytes;
      }
      const next = groups[pass.examined + 1] ?? this.table.firstOf(pass.pageNumber + 1)!;
      if (pass.nextRecord < next.firstRecord) pass.kept.push(group);
    }
    return true;
  }
}
