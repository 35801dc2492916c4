import type { PlantedBug } from "./planted-bug.ts";

/** What can be got wrong with telling of changes. */
export const WATCH_BUGS: readonly PlantedBug[] = [
  {
    name: "watch: progress overtakes the changes that an answer had no room for",
    file: "src/kv/native/handlers/watch-events.ts",
    find: "answer(events.slice(0, whole), revisions[whole]!)",
    replace: "answer(events.slice(0, whole), next)",
  },
  {
    name: "watch: a server that is behind tells of what it comes to, and not of what was asked for",
    file: "src/kv/native/handlers/watch.ts",
    find: "let { from } = args;",
    replace: "let from = Math.min(args.from, store.revision + 1);",
  },
];
