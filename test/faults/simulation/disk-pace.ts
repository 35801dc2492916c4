/** How fast healthy disks are at the time: a server that was slow is as fast again when a fault is over. */
export interface DiskPace {
  /** What an operation of the log's disk takes. */
  diskMs: number;
  /** What a write to the store takes. */
  checkpointMs: number;
}
