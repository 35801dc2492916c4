import { ASSERTION_BUGS } from "./assertion-bugs.ts";
import { CLIENT_BUGS } from "./client-bugs.ts";
import { COLD_BUGS } from "./cold-bugs.ts";
import { CORE_BUGS } from "./core-bugs.ts";
import { DETECTOR_BUGS } from "./detector-bugs.ts";
import { EXTREME_BUGS } from "./extreme-bugs.ts";
import { LOCK_BUGS } from "./lock-bugs.ts";
import { LOG_BUGS } from "./log-bugs.ts";
import { MEMBER_BUGS } from "./member-bugs.ts";
import { MEMORY_BUGS } from "./memory-bugs.ts";
import type { PlantedBug } from "./planted-bug.ts";
import { REMOVAL_BUGS } from "./removal-bugs.ts";
import { RESERVE_BUGS } from "./reserve-bugs.ts";
import { STORE_BUGS } from "./store-bugs.ts";
import { TRANSACTION_BUGS } from "./transaction-bugs.ts";
import { WATCH_BUGS } from "./watch-bugs.ts";

/**
 * All that the simulator must find out (docs/internals/reliability.md).
 *
 * The first 300 seeds miss these bugs, and no combination of faults is known for them: "what was read of the log before a
 * snapshot", "has come further by itself", "is killed then has forgotten" and "a write without session is sent to the next
 * leader". They also miss five bugs that the core's own tests find: "makes a log begin anew", "takes the commit index
 * back", "checklist 4", "votes of an earlier term" and "checklist 16". Shorter searches with `extremes` have not found "a
 * call with the sequence" and "the end of a lease, with".
 */
export const PLANTED_BUGS: readonly PlantedBug[] = [
  ...CORE_BUGS,
  ...DETECTOR_BUGS,
  ...LOG_BUGS,
  ...STORE_BUGS,
  ...COLD_BUGS,
  ...REMOVAL_BUGS,
  ...CLIENT_BUGS,
  ...MEMBER_BUGS,
  ...WATCH_BUGS,
  ...TRANSACTION_BUGS,
  ...LOCK_BUGS,
  ...EXTREME_BUGS,
  ...RESERVE_BUGS,
  ...MEMORY_BUGS,
  ...ASSERTION_BUGS,
];
