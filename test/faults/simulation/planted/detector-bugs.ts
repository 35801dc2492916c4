import type { PlantedBug } from "./planted-bug.ts";

/** Bugs in the early suspicion of a silent leader. They cannot break safety, but they depose healthy leaders. */
export const DETECTOR_BUGS: readonly PlantedBug[] = [
  {
    name: "the failure detector keeps counting a silence that a message has ended",
    file: "src/kv/native/node/peers/failure-detector.ts",
    find: "silence.ticks = 0;",
    replace: "",
  },
];
