import { CONFIGURATION_BUGS } from "../../../raft/support/configuration-bugs.ts";
import { PLANTED_BUGS } from "../../../raft/support/planted-bugs.ts";
import type { PlantedBug } from "./planted-bug.ts";

/**
 * The core's own simulation does not look for these at random, but only in tests that are made for them. (What else is
 * found only there costs time, but breaks no promise.)
 */
const ALSO: readonly string[] = [
  "checklist 14: who hears a leader votes all the same",
  "checklist 14: a server enters a new term before it knows that it would win",
  "checklist 15: a leader that is cut off stays",
  "checklist 16: a leader whose disk hangs stays",
];

function coreBug(name: string): (typeof PLANTED_BUGS)[number] {
  const bug = PLANTED_BUGS.find((one) => one.name === name);
  if (bug === undefined) throw new Error(`test/raft/support/planted-bugs.ts has no "${name}"`);
  return bug;
}

/**
 * What can be got wrong in the consensus core, to be found again behind disk, network and clients. What is about changes of
 * members is in `member-bugs.ts`.
 */
export const CORE_BUGS: readonly PlantedBug[] = [
  ...PLANTED_BUGS.filter((bug) => bug.caughtBy === "random" && !CONFIGURATION_BUGS.includes(bug)),
  ...ALSO.map(coreBug),
  {
    name: "a follower's request confirms its reads, although it and the leader are no majority",
    file: "read-index.ts",
    find: "confirming.length >= majorityOf(voters.length)",
    replace: "confirming.length >= Math.min(2, majorityOf(voters.length))",
  },
].map(({ name, file, find, replace }) => ({ name, file: `src/raft/${file}`, find, replace }));
