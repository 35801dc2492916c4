import { Findings, type Reason } from "./findings.ts";

/** Why a bulk change has stopped. Nothing was written, unless the code is "interrupted". */
export type Obstacle =
  /** At least one finding has the effect "refused". */
  | { readonly code: "refused"; readonly findings: Findings }
  /** Another client changed a key on which an atomic change depends. */
  | { readonly code: "conflict"; readonly findings: Findings }
  /** A key has changed after the revision that the caller has named, or the history cannot show whether one has. */
  | { readonly code: "changedSince"; readonly revision: number; readonly findings: Findings }
  | { readonly code: "conditionCompacted"; readonly revision: number }
  /** The change needs several transactions, but may use only one. */
  | { readonly code: "needsBatches"; readonly limit: string }
  /** The input of an import has nothing to write. It is blank if it lacks even an empty list. */
  | { readonly code: "noKeys"; readonly findings: Findings }
  | { readonly code: "blankInput" }
  | { readonly code: "targetExists"; readonly key: Buffer }
  | { readonly code: "invalidTarget"; readonly key: Buffer; readonly targetBytes: number }
  | { readonly code: "futureRevision"; readonly revision: number; readonly current: number }
  | { readonly code: "nothingToUndo"; readonly revision: number }
  | { readonly code: "undoCompacted"; readonly revision: number }
  /** A key of the revision to undo has changed again, at `modRevision` if that is known. */
  | {
      readonly code: "changedAgain";
      readonly revision: number;
      readonly key: Buffer;
      readonly modRevision: number | undefined;
    }
  /** More than `limit` adjacent keys are too large to read, so their range cannot be searched for locks. */
  | { readonly code: "oversizedKeys"; readonly limit: number }
  | { readonly code: "scratchFile"; readonly directory: string; readonly cause: unknown }
  /** An error ended the change after some of its batches were written. */
  | {
      readonly code: "interrupted";
      readonly findings: Findings;
      readonly written: number;
      readonly deleted: number;
      readonly cause: unknown;
    };

export class BulkError extends Error {
  override readonly name: string = "BulkError";
  readonly obstacle: Obstacle;

  constructor(obstacle: Obstacle) {
    super(`the bulk change has stopped: ${obstacle.code}`);
    this.obstacle = obstacle;
  }
}

/** Returns the error for a finding after which planning cannot continue. */
export function refusal(reason: Reason, subject?: string): BulkError {
  const findings = new Findings();
  findings.add(reason, subject);
  return new BulkError({ code: "refused", findings });
}

/** @throws BulkError if a finding stops the change */
export function requireNoRefusal(findings: Findings): void {
  if (findings.total("refused") > 0) throw new BulkError({ code: "refused", findings });
}
