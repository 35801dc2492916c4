import type { PlantedBug } from "./planted-bug.ts";

/** Mistakes in the rules for a server's measured memory. */
export const MEMORY_BUGS: readonly PlantedBug[] = [
  {
    name: "memory: what a burst has freed still counts as used, so puts do not resume",
    file: "src/cli/kv-server/memory-return.ts",
    find: "  let lowestBytes = heap.oldBytes();",
    replace: "  let lowestBytes = heap.oldBytes();\n  allocator = undefined;",
    isSqueezed: true,
  },
  {
    name: "memory: garbage waits for V8 near the limit, so the server exceeds it",
    file: "src/cli/kv-server/memory-return.ts",
    find: "if (bytes - lowestBytes >= limitBytes) {",
    replace: "if (false) {",
    isSqueezed: true,
  },
];
