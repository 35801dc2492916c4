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

/** All that the simulator must find out (docs/internals/reliability.md). */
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
