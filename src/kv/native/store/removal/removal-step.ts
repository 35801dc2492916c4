/** What a step of cleaning or purging may do. */
export interface StepTerms {
  /** The step does this many times the work of a short step. */
  readonly scale: number;
  /** Returns whether records may still be removed, after the step has waited for the disk. */
  readonly mayRemove: () => boolean;
}

/** What a step has achieved. */
export interface StepResult {
  /** The size of the records that it has removed. */
  readonly removedBytes: number;
  /** The estimated size of the records that a scan has listed for removal. */
  readonly listedBytes: number;
}
