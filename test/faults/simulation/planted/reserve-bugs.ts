import type { PlantedBug } from "./planted-bug.ts";

/** Bugs that keep a cluster with full disks from freeing space. */
export const RESERVE_BUGS: readonly PlantedBug[] = [
  {
    name: "reserve: puts may use the disk reserve",
    file: "src/kv/native/handlers/routes.ts",
    find: "if (need.adds && reserve.isReached())",
    replace: "if (false)",
  },
  {
    name: "reserve: deletes may not use the disk reserve",
    file: "src/kv/native/handlers/routes.ts",
    find: "if (need.adds && reserve.isReached())",
    replace: "if (reserve.isReached())",
  },
];
