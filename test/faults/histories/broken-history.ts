import type { HistoryEvent } from "../../support/histories/event.ts";

/** The places of the events that a checker must name; "blind": it does not see what is wrong, and need not. */
export type Named = readonly number[] | "blind";

export interface BrokenHistory {
  /** What is wrong. */
  readonly name: string;
  readonly events: readonly HistoryEvent[];
  readonly linearizability: Named;
  readonly revisions: Named;
}

export function broken(
  name: string,
  linearizability: Named,
  revisions: Named,
  ...events: readonly HistoryEvent[]
): BrokenHistory {
  return { name, events, linearizability, revisions };
}
