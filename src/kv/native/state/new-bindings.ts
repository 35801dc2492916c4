import { KvStatus } from "../../gen/kv.ts";
import { type Drafted, SAME_LEASE, TransactionRefusal } from "../../protocol/model/draft.ts";
import { toLatin1 } from "../../protocol/model/latin1.ts";
import type { LocatedKey } from "../../protocol/model/pairs.ts";
import type { MvccStore } from "../store/mvcc-store.ts";
import type { Lease } from "./lease.ts";
import type { LeaseTable } from "./leases.ts";
import { LEASE_KEYS_MAX } from "./limits.ts";

/** The keys that a transaction binds to leases. */
export class NewBindings {
  private readonly store: MvccStore;
  private readonly leases: LeaseTable;
  /** For each change, the lease to attach its key to, or undefined if there is none. */
  private readonly owners: readonly (Lease | undefined)[];
  /** The rows of the leases in `owners`. */
  private readonly bound: ReadonlySet<number>;

  /**
   * Checks that every key can be attached to its lease, without changing anything.
   * @throws TransactionRefusal if a lease has ended, or would have too many keys
   */
  constructor(store: MvccStore, leases: LeaseTable, changes: readonly Drafted[]) {
    this.store = store;
    this.leases = leases;
    this.owners = changes.map(({ at, lease }) => {
      if (lease === SAME_LEASE) return this.ownerOf(at);
      return lease === undefined ? undefined : this.find(lease);
    });
    this.bound = new Set(this.owners.filter((lease) => lease !== undefined).map(({ row }) => row));
    if (this.bound.size > 0) this.requireRoom(changes);
  }

  /** Calls `change`, which must write the changes to the store, and then attaches the keys to their leases. */
  make(change: () => void): void {
    const first = this.store.revision + 1;
    this.leases.keeping(this.bound, change);
    this.owners.forEach((lease, at) => {
      // Do not attach a key that still has a lease: a lock's queue entry keeps its own lease when it is overwritten.
      if (lease !== undefined && this.leases.ownerOf(first + at) === undefined)
        this.leases.bind(lease, first + at);
    });
  }

  private ownerOf(at: LocatedKey): Lease | undefined {
    return this.leases.ownerOf(this.store.recordAt(at));
  }

  private find(id: Uint8Array): Lease {
    const lease = this.leases.get(toLatin1(id));
    if (lease !== undefined) return lease;
    const name = Buffer.from(id).toString("hex");
    throw new TransactionRefusal(KvStatus.KV_GONE, `there is no lease ${name}, or it has ended`);
  }

  private requireRoom(changes: readonly Drafted[]): void {
    const keys = new Map<number, number>();
    const count = (lease: Lease | undefined, more: number): void => {
      if (lease !== undefined) keys.set(lease.row, (keys.get(lease.row) ?? lease.keyCount) + more);
    };
    for (const { at } of changes) count(this.ownerOf(at), -1);
    for (const owner of this.owners) count(owner, 1);
    if ([...keys.values()].every((sum) => sum <= LEASE_KEYS_MAX)) return;
    throw new TransactionRefusal(
      KvStatus.KV_TOO_LARGE,
      `a lease has ${LEASE_KEYS_MAX} keys at most, since they are deleted at once; take another one for the rest`,
    );
  }
}
