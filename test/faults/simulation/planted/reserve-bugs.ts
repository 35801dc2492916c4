import type { PlantedBug } from "./planted-bug.ts";

/** Bugs that keep a cluster with full disks from freeing space. */
export const RESERVE_BUGS: readonly PlantedBug[] = [
  {
    name: "reserve: puts may use the disk reserve",
    file: "src/kv/native/handlers/write-limits.ts",
    find: "quota, diskReserve(false), lockEntries",
    replace: "quota, lockEntries",
  },
  {
    name: "reserve: deletes may not use the disk reserve",
    file: "src/kv/native/handlers/write-limits.ts",
    find: "removal: [memoryIs(OVERFULL), sessions]",
    replace: "removal: [memoryIs(OVERFULL), diskReserve(false), sessions]",
  },
];
