import type { PlantedBug } from "./planted-bug.ts";

/** What can be got wrong with changes that are to happen together, and once. */
export const TRANSACTION_BUGS: readonly PlantedBug[] = [
  {
    name: "transactions: after a crash the changes of one are changes by themselves",
    file: "src/kv/record-format/change-codec.ts",
    find: "keyVersion, key, value, together };\n  },",
    replace: "keyVersion, key, value };\n  },",
  },
  {
    name: "transactions: one that comes again is carried out again",
    file: "src/kv/native/state/state-machine.ts",
    find: ": again.answer(this, args, this.argBytesIn(entries), rememberedBytes(admission));",
    replace: ": write.decide(this, args);",
  },
  {
    name: "transactions: what one that comes again has read is as of now",
    file: "src/kv/native/state/txn-results.ts",
    find: "new StoreAsOf(store, unread.before,",
    replace: "new StoreAsOf(store, store.revision,",
  },
  {
    name: "transactions: the store is read as of the middle of one",
    file: "src/kv/native/handlers/pairs.ts",
    find: "revision === 0 ? store.revision : store.changes.lastUpTo(revision);",
    replace: "revision === 0 ? store.revision : revision;",
  },
  {
    name: "transactions: history is compacted in the middle of one",
    file: "src/kv/native/store/mvcc-store.ts",
    find: "Math.max(1, this.changes.lastUpTo(revision))",
    replace: "revision",
  },
  {
    name: "transactions: a condition compares the number of a change, not the revision that clients see",
    file: "src/kv/native/store/mvcc-store.ts",
    find: "index.entries.modRevision(ref) : 0, hash }",
    replace: "index.entries.recordRevision(ref) : 0, hash }",
  },
  {
    name: "transactions: each change has a revision of its own",
    file: "src/kv/native/store/mvcc-store.ts",
    find: "const together = last > 0 ? { before, behind: last - before } : undefined;",
    replace: "const together = last < 0 ? { before, behind: last - before } : undefined;",
  },
  {
    name: "transactions: an answer to a watcher that has no room for all of one has some of it",
    file: "src/kv/native/handlers/watch-events.ts",
    find: "answer(events.slice(0, whole), revisions[whole]!)",
    replace: "answer(events, events.at(-1)!.pair.modRevision + 1)",
  },
  {
    name: "transactions: the search for what has changed ends in the middle of one",
    file: "src/kv/native/store/change-search.ts",
    find: "if (isLast(change)) this.endTransaction();",
    replace: "this.endTransaction();",
  },
  {
    name: "transactions: who waits for changes is told of the first ones of a transaction",
    file: "src/kv/native/node/change-waiters.ts",
    find: "if (this.full.length === 0 || !isLast(change)) return;",
    replace: "if (this.full.length === 0) return;",
  },
];
