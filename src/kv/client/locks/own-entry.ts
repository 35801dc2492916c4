import { mayBeApplied } from "../calls/call-failures.ts";
import { Tasks } from "../calls/tasks.ts";
import type { KeepAlive } from "./keep-alive.ts";

/** What a write did to a lock entry. It is `missing` if the entry was already gone. */
export type EntryOutcome = "deleted" | "kept" | "missing";

/** The queue entry of a lock that this client holds. If the client deletes it by key, the lock is released and not lost. */
export class OwnEntry {
  readonly place: Uint8Array;
  /** The client's writes in flight that may delete the entry. */
  readonly deletions: Tasks = new Tasks();
  /** Whether a write of this client has deleted the lock's queue entry. */
  isDeleted = false;
  private readonly alive: KeepAlive;
  private readonly onDeleted: () => void;
  /** Why the lock is lost, unless another deletion in flight turns out to have released it. */
  private problem: string | undefined;

  constructor(place: Uint8Array, alive: KeepAlive, onDeleted: () => void) {
    this.place = place;
    this.alive = alive;
    this.onDeleted = onDeleted;
  }

  /** Updates the lock when `write` ends. Call this before anything else waits for `write`. */
  followDeletion<Result>(write: Promise<Result>, outcomeOf: (result: Result) => EntryOutcome): void {
    this.deletions.begin();
    write.then(
      (result) => this.settle(outcomeOf(result)),
      (error: unknown) => this.settle(mayBeApplied(error) ? "uncertain" : "kept"),
    );
  }

  private settle(outcome: EntryOutcome | "uncertain"): void {
    this.deletions.end();
    if (outcome === "deleted") {
      this.isDeleted = true;
      this.alive.end();
      this.onDeleted();
    }
    if (outcome === "missing") this.problem = "it was deleted or revoked";
    if (outcome === "uncertain") this.problem = "this client's deletion of its entry may have been applied";
    if (this.problem !== undefined && this.deletions.isIdle && this.alive.isHeld)
      this.alive.lose(this.problem);
  }
}
