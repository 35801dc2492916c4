import { CUT_LOG, FLIPPED_BIT, LOST_DIRECTORY } from "./data-faults.ts";
import { FAILING_SYNC, FULL_DISK, SLOW_SYNC } from "./disk-faults.ts";
import type { FaultKind } from "./fault.ts";
import { MOVED_LEADER, REPLACED_MEMBER } from "./member-faults.ts";
import {
  DROPPED_CONNECTIONS,
  ISOLATED_LEADER,
  ONE_WAY,
  PACKET_LOSS,
  PARTIAL_PARTITION,
  PARTITION,
  SLOW_LINK,
} from "./network-faults.ts";
import { BLACKOUT, POWER_LOSS } from "./power-faults.ts";
import { CLOCK_JUMP, KILL, PAUSE } from "./process-faults.ts";

export const FAULT_KINDS: readonly FaultKind[] = [
  KILL,
  PAUSE,
  PARTITION,
  PARTIAL_PARTITION,
  ISOLATED_LEADER,
  ONE_WAY,
  SLOW_LINK,
  PACKET_LOSS,
  DROPPED_CONNECTIONS,
  CLOCK_JUMP,
  POWER_LOSS,
  BLACKOUT,
  FULL_DISK,
  FAILING_SYNC,
  SLOW_SYNC,
  FLIPPED_BIT,
  CUT_LOG,
  LOST_DIRECTORY,
  REPLACED_MEMBER,
  MOVED_LEADER,
];
