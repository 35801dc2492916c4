/**
 * Moments that hardly ever come, and in which programs like this one are wrong. A simulation is worth as much as it has
 * seen of them, so it counts them.
 */
export const RARE = [
  // Elections
  "a vote is refused, since a leader is heard",
  "a vote is refused, since the candidate lacks entries",
  "an election ends without a leader",
  "a leader hears no majority, or its disk hangs, and it steps down",
  "a leader is deposed with proposals in flight",
  "leadership is handed over",
  // The log
  "entries give way to those of a later leader",
  "an entry of an old term is committed with a new one",
  "a follower gets entries from the leader's disk",
  "the log is discarded up to a checkpoint",
  "an unfinished record is cut off at the start",
  "a restart finds the end of the log in a reused file",
  "a restart finds entries behind the last checkpoint",
  "a start finds an image of the keys",
  "a restart finds a snapshot that the log has not followed",
  "a log that lost its end begins anew behind the store",
  "a server that lost the end of its log votes again",
  // Snapshots
  "a snapshot takes the place of the log",
  "a snapshot goes on with what came before a crash",
  "a server crashes while it takes in a snapshot",
  // Members
  "a server is added while another one is down",
  "a change of the members is truncated by another leader",
  "a change of the members is uncertain",
  "a change of the members is refused, since it would cost the majority",
  "a server that was a learner leads",
  "a leader is removed",
  "a server is removed while it is down",
  "a server is removed before it has joined",
  "a removed server is started again, and refuses",
  "a snapshot brings the members along",
  // Processes and disks
  "a server crashes while it starts",
  "a server crashes while it stops",
  "a checkpoint is on the disk, and the server crashes before it knows",
  "a server ends, since its disk failed",
  "a damaged log is refused",
  "a damaged store is refused",
  "a server with a new disk is refused under its old id",
  "a majority is lost for good, and the rest refuses to serve",
  // Clients
  "a retry is answered from the session table",
  "a write is refused, since the disk is full",
  "a write is refused, since memory is full of keys",
  "a write is refused, since only the disk reserve is left",
  "deletes succeed after the reserve has refused puts",
  "a session comes back from the archive",
  "a write is uncertain",
  "a session has expired",
  "a backup is complete",
  "a lock is taken",
  "a lock entry avoids the name of a data key",
  "what was compacted gives its room back",
  "a store gives room back to the system",
  "history is compacted by itself",
  "a condition does not hold",
  "a linearizable read is answered by a follower",
  "a call is answered that came again long after it was sent",
] as const;

export type RareName = (typeof RARE)[number];

/** Which rare moments a run has seen, and how often. */
export class Sightings {
  private readonly counts = new Map<RareName, number>();

  saw(name: RareName): void {
    this.counts.set(name, (this.counts.get(name) ?? 0) + 1);
  }

  get all(): readonly (readonly [RareName, number])[] {
    return [...this.counts];
  }
}
