import { mixed } from "../../record-format/store-hash.ts";
import type { MvccStore } from "../store/mvcc-store.ts";
import { RecentHashes } from "../store/recent-hashes.ts";

interface Hashed {
  readonly hash: number;
}

interface State {
  readonly appliedIndex: number;
  readonly store: Pick<MvccStore, "keyCount" | "liveHash" | "oldestRevision">;
  readonly leases: Hashed;
  readonly access: Hashed;
  readonly secret: Hashed;
  readonly settings: Hashed;
  readonly stamps: Hashed;
}

/**
 * Hashes of the client-visible state after each recent log entry, which servers compare (RAFT_STATE_HASH). They are
 * recomputed from the disk at startup, so they do not depend on the history that led to the state.
 */
export class RecentStates {
  private readonly keys = new RecentHashes();
  private readonly pairs = new RecentHashes();
  private readonly leases = new RecentHashes();
  private readonly rules = new RecentHashes();
  private readonly all = [this.keys, this.pairs, this.leases, this.rules];

  /** The index of the latest entry. */
  get latest(): number | undefined {
    return this.keys.latest;
  }

  note({ appliedIndex: index, store, leases, access, secret, settings, stamps }: State): void {
    this.keys.note(index, store.keyCount);
    this.pairs.note(index, store.liveHash);
    this.leases.note(index, leases.hash);
    // Combine the hashes of the secret and the stamps with XOR. They are 0 until these exist, so the result
    // is the same for data from before them.
    this.rules.note(
      index,
      (mixed(mixed(access.hash, settings.hash), store.oldestRevision) ^ secret.hash ^ stamps.hash) >>> 0,
    );
  }

  forget(): void {
    for (const hashes of this.all) hashes.forget();
  }

  /** Returns the hashes after the log entry `index`, or undefined if that entry is not among the recent ones. */
  at(index: number): number[] | undefined {
    return this.keys.at(index) === undefined ? undefined : this.all.map((hashes) => hashes.at(index)!);
  }
}

/** Describes the first difference between two servers' state hashes, for use in a message. */
export function differenceOf(own: readonly number[], other: readonly number[]): string {
  if (own[0] !== other[0]) return `it has ${own[0]} keys, and they have ${other[0]}`;
  if (own[1] !== other[1]) return "its keys or values differ";
  return own[2] !== other[2]
    ? "its leases differ"
    : "its permissions, its settings or the times and authors of its changes differ";
}
