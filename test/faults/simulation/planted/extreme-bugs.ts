import type { PlantedBug } from "./planted-bug.ts";

/** What only shows with calls that are legal but extreme, or with much data. Most of these were in release 0.2.0. */
const BUGS: readonly PlantedBug[] = [
  {
    name: "a snapshot takes away a record that only the key index knows, and what it replaced stays",
    file: "src/kv/native/store/mvcc-store.ts",
    find: "    await snapshot.stageLocalRecords(this.recent, this.currentRevision);\n",
    replace: "",
  },
  {
    name: "the records of a snapshot are counted twice",
    file: "src/kv/native/store/mvcc-store.ts",
    find: "    this.nextCounted = revision + 1;\n    this.currentRevision",
    replace: "    this.currentRevision",
  },
  {
    name: "a message is longer than the wire and a session allow",
    file: "src/kv/protocol/refusal.ts",
    find: "  if (Buffer.byteLength(text) <= KV_TEXT_MAX) return text;",
    replace: '  if (!text.startsWith("address") || Buffer.byteLength(text) <= KV_TEXT_MAX) return text;',
  },
  {
    name: "a lease that is about to get keys has one that its page does not count",
    file: "src/kv/native/state/new-bindings.ts",
    find: "    this.leases.keeping(this.bound, change);\n",
    replace: `const bound = this.leases.all().filter(({ row }) => this.bound.has(row));
      for (const lease of bound) this.leases.keys.attach(lease, 0.5);
      change();
      using _ = { [Symbol.dispose]: () => bound.forEach((lease) => this.leases.keys.detach(lease, 0.5)) };`,
  },
  {
    name: "a call with the sequence and the checksum of the one before is taken for that",
    file: "src/kv/native/state/txn-results.ts",
    find: "if (error instanceof TransactionRefusal) this.end",
    replace: "if (false) this.end",
  },
  {
    name: "a check of a span visits all of its deleted keys",
    file: "src/kv/native/store/span-changes.ts",
    find: "index.walk(span.start, end, latest, (ref) => {\n      isChanged = ",
    replace: "index.walk(span.start, end, 0, (ref) => {\n      isChanged = index.exists(ref) && ",
  },
  {
    name: "a transaction that is sent again is read again while it is applied",
    file: "src/kv/native/state/writes.ts",
    find: "export function writeOf(",
    replace: `import { TxnResults } from "./txn-results.ts";
      WRITES.txn.again.answer = (state, args, argBytes, remembered) => {
        const result = retriedTransactionResult(argBytes, remembered);
        if (!("before" in result)) return result;
        const replay = new TxnResults(state, args, result);
        while (!replay.isDone) replay.advance(Infinity);
        return result;
      };
      export function writeOf(`,
  },
  {
    name: "the end of a lease, with the pairs before it, is more than a reply may be",
    file: "src/kv/native/handlers/watch-events.ts",
    find: "return room >= 0 ? event : { ...event, previous: null };",
    replace: "return event;",
  },
  {
    name: "compaction waits to reach the revision that the leader saw first, which may be 1",
    file: "src/kv/native/node/background/history-budget.ts",
    find: "    if (!isClean || !this.isExceeded) return 0;\n",
    replace: `const { oldestRevision, revision } = this.machine.store;
      if (isClean && oldestRevision >= (this.awaited ?? 0)) this.awaited = revision;
      if (!isClean || !this.isExceeded) return 0;
      if (this.awaited === 1) return 1;`,
  },
  {
    name: "compaction aims at the middle of a transaction, and stays where it was",
    file: "src/kv/native/node/background/history-budget.ts",
    find: "modRevisionOf(changes.glance(goal));",
    replace: "goal;",
  },
  {
    name: "a put with a lease, and then an add of that key, drops the lease",
    file: "src/kv/protocol/model/draft.ts",
    find: "if (lease !== SAME_LEASE) drafted.lease = lease;",
    replace: "drafted.lease = lease;",
  },
  {
    name: "the purge forgets a key that was put and deleted again while it waited for the disk",
    file: "src/kv/native/store/index/key-index.ts",
    find: "if (this.exists(ref) || entries.recordRevision(ref) !== revision) return;",
    replace: "if (this.exists(ref)) return;",
  },
  {
    name: "a session whose id begins like that of a page of the archive is taken for one",
    file: "src/kv/native/state/sessions.ts",
    find: "if (id.length > KV_SESSION_SIZE) return this.archive.page(",
    replace: "if (id.startsWith(PAGE_ID)) return this.archive.page(",
  },
];

export const EXTREME_BUGS: readonly PlantedBug[] = BUGS.map((bug) => ({
  ...bug,
  name: `extremes: ${bug.name}`,
  isExtreme: true,
}));
