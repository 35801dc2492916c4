/** Everything that can go wrong between servers … */
export const NETWORK_FAULTS = [
  "lateMessages",
  "lostMessages",
  "doubledMessages",
  "oldMessages",
  "isolation",
  "oneWayCut",
  "partialCut",
  "split",
  "slowLinks",
  "droppedConnections",
] as const;
export type NetworkFault = (typeof NETWORK_FAULTS)[number];

/** … with their processes … */
export const PROCESS_FAULTS = [
  "kill",
  "powerLoss",
  "blackout",
  "stop",
  "pause",
  "standstill",
  "leftBehind",
  "crashInStart",
  "crashInStop",
  "crashInWrite",
  "crashInSnapshot",
  "crashAfterSnapshot",
  "longAbsence",
] as const;
export type ProcessFault = (typeof PROCESS_FAULTS)[number];

/** … when it hurts most … */
export const LEADER_FAULTS = [
  "shortReigns",
  "lostSource",
  "loyalClients",
  "loyalFollower",
  "lateDisk",
  "changedSource",
  "lateQuestion",
  "untoldLeader",
  "returnedLeader",
] as const;
export type LeaderFault = (typeof LEADER_FAULTS)[number];

/** … with their disks … */
export const DISK_FAULTS = [
  "slowDisk",
  "hungDisk",
  "fullDisk",
  "fullStore",
  "failingDisk",
  "failingStore",
  "flippedLogBit",
  "flippedStoreBit",
  "lostTail",
  "lostRecords",
  "lostSegment",
  "lostDisk",
  "fullMemory",
  "littleSpace",
] as const;
export type DiskFault = (typeof DISK_FAULTS)[number];

/** … with their memory … */
export const MEMORY_FAULTS = ["memoryBurst"] as const;
export type MemoryFault = (typeof MEMORY_FAULTS)[number];

/** … and what operators do to the members of a cluster, whatever else goes on. */
export const MEMBER_FAULTS = [
  "addedServer",
  "addedLearner",
  "promotion",
  "removal",
  "replacement",
  "movedLeader",
  "lostChange",
  "unwrittenMembers",
  "missedChange",
  "forgottenLearner",
  "secludedNewcomer",
  "secludedLearners",
  "interruptedPromotion",
] as const;
export type MemberFault = (typeof MEMBER_FAULTS)[number];

/**
 * Each of them is a chain of events that takes its time, and comes to nothing when something else comes in between. What seldom
 * comes to its end is there more than once: it is drawn as much more often.
 */
export const CHAIN_FAULTS: readonly FaultName[] = [
  ...LEADER_FAULTS,
  "unwrittenMembers",
  "missedChange",
  "forgottenLearner",
  "secludedNewcomer",
  "secludedLearners",
  "interruptedPromotion",
  "changedSource",
  "changedSource",
];

export type FaultName = NetworkFault | ProcessFault | LeaderFault | DiskFault | MemoryFault | MemberFault;
export const FAULT_NAMES: readonly FaultName[] = [
  ...NETWORK_FAULTS,
  ...PROCESS_FAULTS,
  ...LEADER_FAULTS,
  ...DISK_FAULTS,
  ...MEMORY_FAULTS,
  ...MEMBER_FAULTS,
];
