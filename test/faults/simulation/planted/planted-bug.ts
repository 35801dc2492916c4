import type { Mutation } from "../../../support/mutation.ts";

/** A small change of the product that makes it wrong, and that the simulator must notice. */
export interface PlantedBug extends Mutation {
  /** The line of checklist.md or of the Raft paper that it breaks, if there is one, and what a server then does. */
  readonly name: string;
  /** The rule of the assertion that finds it, if the bug is there to test an assertion. */
  readonly rule?: string;
  /** It is looked for as `npm run faults -- extremes` does. */
  readonly isExtreme?: true;
  /** Whether the bug shows only if reads wait for the disk. */
  readonly isCold?: true;
  /** Whether the bug shows only at the end of a server's memory. */
  readonly isSqueezed?: true;
}
