import type { PlantedBug } from "./planted-bug.ts";

/** Mistakes in reads that wait for the disk while the store changes. */
export const COLD_BUGS: readonly PlantedBug[] = [
  {
    name: "cold read: a range that has waited reports its first revision, but reads the latest",
    file: "src/kv/native/handlers/pairs.ts",
    find: "searchFor(parts, args, header.revision)",
    replace: "Object.assign(searchFor(parts, args, parts.machine.revision), { revision: header.revision })",
    isCold: true,
  },
  {
    name: "cold read: an entry that needs a record fails instead of waiting",
    file: "src/kv/native/state/state-machine.ts",
    find: "if (error instanceof RecordsNeeded) throw error;\n      return () => {",
    replace: "return () => {",
    isCold: true,
  },
  {
    name: "cold read: a transaction waits for its results while it is applied",
    file: "src/kv/native/state/transactions.ts",
    find: "if (!(error instanceof RecordsNeeded && mayLeaveOut(op))) throw error;",
    replace: "throw error;",
    isCold: true,
  },
  {
    name: "cold read: the leader limits its unapplied entries by their bytes alone",
    file: "src/kv/native/node/proposal-window.ts",
    find: "(reads === 0 || this.reads.fits(reads, batch.reads))",
    replace: "true",
    isCold: true,
  },
];
