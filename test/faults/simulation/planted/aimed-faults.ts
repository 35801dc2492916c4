/** The faults with which the simulator looks for bugs that need a rare sequence of events. */
import type { PlantedBug } from "./planted-bug.ts";

/** The values of `--faults`, by the beginning of a bug's name. */
export const AIMED_FAULTS: Readonly<Record<string, string>> = {
  "a follower takes a commit index from an answer": "returnedLeader",
  "a follower's request confirms its reads": "loyalFollower",
  "a leader without space waits": "fullDisk,fullMemory",
  "a learner receives uncommitted entries": "interruptedPromotion",
  "answers of learners confirm a read": "secludedLearners",
  "assertion: a write with an old sequence number": "lateMessages,doubledMessages",
  "assertion: an idle server saves": "none",
  "checklist 7: nobody misses the newest segment": "lostSegment,kill",
  "checklist 8: the name of the identity file": "blackout,addedServer",
  "checklist 27: KvClient forgets": "standstill,lostMessages,kill",
  "compaction with a crash in the middle": "crashInWrite,leftBehind,kill,crashInSnapshot",
  "compaction with a server behind": "leftBehind,lateMessages,slowDisk,kill",
  "compaction with a snapshot: one taken meanwhile": "crashInWrite,leftBehind,kill,crashInSnapshot",
  "compaction with a snapshot: records are removed": "leftBehind,addedServer,lateMessages,crashInSnapshot",
  "lease: a client repeats a grant": "shortReigns,oneWayCut,droppedConnections,movedLeader",
  "lease: a server repeats a grant": "shortReigns,oneWayCut,droppedConnections,movedLeader",
  "the failure detector keeps counting": "doubledMessages",
};

/** Returns undefined if the bug is found among the faults that each seed draws. */
export function aimedFaultsOf({ name }: PlantedBug): string | undefined {
  return Object.entries(AIMED_FAULTS).find(([beginning]) => name.startsWith(beginning))?.[1];
}
