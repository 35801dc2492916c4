import type { ChangeReader } from "../../store/change-reader.ts";
import type { RunTable } from "./run-table.ts";
import type { Run } from "./stamp-page.ts";

/** The limits for one step, which takes a few milliseconds. */
const STEP_LOOKUPS = 400;
const STEP_BYTES = 1 << 20;
/** The cost of decoding and encoding a page, in lookups. */
const PAGE_LOOKUPS = 20;

/** A pass over the pages in compacted history. */
interface Pass {
  pageNumber: number;
  /** The number of runs of the current page that have been examined, and those of them that are needed. */
  examined: number;
  kept: Run[];
  /** The first existing record from the last examined run on. */
  nextRecord: number;
}

/**
 * Removes the runs whose records have all been removed from the disk. The runs of current keys remain.
 *
 * A pass begins when the pages in compacted history have doubled since the last pass, so the cost per change is
 * constant. No readable stamp changes, so each server prunes at its own pace.
 */
export class RunPruner {
  private readonly table: RunTable;
  private pass: Pass | undefined;
  /** The number of pages in compacted history that the last pass left. */
  private keptPages = 0;

  constructor(table: RunTable) {
    this.table = table;
  }

  /** @param cleaned  the revision up to which superseded records have been removed */
  step(cleaned: number, records: Pick<ChangeReader, "firstOnDisk">): void {
    // The run that contains the oldest readable revision must remain, so a page must end before that revision.
    const isCleaned = (pageNumber: number): boolean =>
      (this.table.firstOf(pageNumber + 1)?.firstRecord ?? Number.POSITIVE_INFINITY) <= cleaned;
    if (this.pass === undefined && !isCleaned(2 * this.keptPages)) return;
    this.pass ??= { pageNumber: 0, examined: 0, kept: [], nextRecord: 0 };
    const { pass } = this;
    const budget = { lookups: STEP_LOOKUPS, bytes: STEP_BYTES };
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

  /** Continues with the runs of the current page. Returns false if the budget ends first. */
  private examinePage(
    pass: Pass,
    records: Pick<ChangeReader, "firstOnDisk">,
    budget: { lookups: number; bytes: number },
  ): boolean {
    const runs = this.table.runsOf(pass.pageNumber);
    for (; pass.examined < runs.length; pass.examined++) {
      if (budget.lookups <= 0 || budget.bytes <= 0) return false;
      const run = runs[pass.examined]!;
      if (pass.nextRecord < run.firstRecord) {
        const found = records.firstOnDisk(run.firstRecord);
        pass.nextRecord = found.revision;
        budget.lookups -= 1;
        budget.bytes -= found.bytes;
      }
      const next = runs[pass.examined + 1] ?? this.table.firstOf(pass.pageNumber + 1)!;
      if (pass.nextRecord < next.firstRecord) pass.kept.push(run);
    }
    return true;
  }
}
