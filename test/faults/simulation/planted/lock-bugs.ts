import type { PlantedBug } from "./planted-bug.ts";

/** What can be got wrong with locks, and with the leases that end them. */
export const LOCK_BUGS: readonly PlantedBug[] = [
  {
    name: "lease: a client repeats a grant with the same id",
    file: "src/kv/client/calls/delivery.ts",
    find: "if (failure.mayBeApplied) this.onUncertainRetry?.();",
    replace: "",
  },
  {
    name: "lease: a server repeats a grant",
    file: "src/kv/native/node/write-queue.ts",
    find: " || write.procedure.recreates === true",
    replace: "",
  },
  {
    name: "lock: whoever waits has it",
    file: "src/kv/native/state/lock-queue.ts",
    find: "held: behind === undefined,",
    replace: "held: true,",
  },
  {
    name: "lock with a limit: one waiter too many holds it",
    file: "src/kv/native/state/lock-queue.ts",
    find: "queueKeys(state, name, ahead, limit);",
    replace: "queueKeys(state, name, ahead, limit + 1).slice(1);",
  },
  {
    name: "lock with a limit: an entry ignores the limits ahead of it",
    file: "src/kv/protocol/model/locks.ts",
    find: "lowest = Math.min(lowest, limit);",
    replace: "lowest = limit;",
  },
  {
    name: "lock with a limit: a release wakes only the first place",
    file: "src/kv/native/handlers/limited-queues.ts",
    find: "holdingKeys(machine, queue.name)",
    replace: "holdingKeys(machine, queue.name).slice(0, 1)",
  },
  {
    name: "lock: a waiter counts its time from the answer",
    file: "src/kv/client/locks/lock-waiter.ts",
    find: "this.holdOrLeave(entry, since)",
    replace: "this.holdOrLeave(entry, now(core.world))",
  },
  {
    name: "lock: a holder's range deletion includes its own queue",
    file: "src/kv/client/keys/transaction.ts",
    find: "includesLocks(range) ? EMPTY : Uint8Array.of(KV_SPARE_LOCKS)",
    replace: "EMPTY",
  },
  {
    name: "lock: the server ignores KV_SPARE_LOCKS",
    file: "src/kv/protocol/model/operations.ts",
    find: "limit, sparesLocks(op))",
    replace: "limit, false)",
  },
  {
    name: "lock: a ticket is used again",
    file: "src/kv/native/state/locks.ts",
    find: "const ticket = store.revision + 1;",
    replace: "const ticket = leases.size + 1;",
  },
  {
    name: "lock: a lease that is too old is found once, and later ones never",
    file: "src/kv/native/node/background/lease-expirer.ts",
    find: "    this.isWriting = false;\n",
    replace: "",
  },
  {
    name: "lock: the key stays when its lease has ended",
    file: "src/kv/native/state/lease-writes.ts",
    find: "      store.changeTogether(changes);",
    replace: "      if (changes.length > 1) store.changeTogether(changes);",
  },
  {
    name: "lock: a new leader lets time go on as if nothing had been heard for long",
    file: "src/kv/native/node/log-time.ts",
    find: "this.continueFrom(hasTime ? logTimeMs : undefined);",
    replace: "this.continueFrom(hasTime ? logTimeMs + 5_000 : undefined);",
  },
  {
    name: "lock: leases are not in checkpoints",
    file: "src/kv/native/state/leases.ts",
    find: "return [...this.plainPages.takeChanged(), ...this.grantedPages.takeChanged()];",
    replace: "return [];",
  },
  {
    name: "lock: who asks for his place does not keep it by that",
    file: "src/kv/native/state/locks.ts",
    find: "() => leases.renew(lease, logTimeMs)",
    replace: "() => {}",
  },
  {
    name: "lock filter: a count includes the lock entries",
    file: "src/kv/native/handlers/lists.ts",
    find: "revision)) - skipped;",
    replace: "revision));",
  },
  {
    name: "lock filter: a start does not find the lock entries",
    file: "src/kv/native/store/index/key-index.ts",
    find: "if (count === 0) return;",
    replace: "if (count >= 0) return;",
  },
  {
    name: "lock filter: an entry replaces the data key that has its name",
    file: "src/kv/native/state/locks.ts",
    find: "if (at.modRevision === 0) return at;",
    replace: "return at;",
  },
  {
    name: "lock filter: an entry overtakes one that has avoided a data key",
    file: "src/kv/native/state/locks.ts",
    find: "last === undefined ? 0 : seriesOf(last)",
    replace: "0",
  },
];
