/**
 * A rule of the algorithm is broken: by a bug here, by a peer that does not follow the protocol, or by a disk
 * that forgot what it had promised. Recovery is impossible: the server must stop before the damage spreads.
 */
export class RaftInvariantError extends Error {
  override readonly name: string = "RaftInvariantError";
}

/**
 * The leader has another entry where this server has a committed one: a majority has lost what was on its
 * disks.
 */
export class LostCommitError extends RaftInvariantError {
  override readonly name: string = "LostCommitError";
}

export function invariant(holds: boolean, rule: string): asserts holds {
  if (!holds) throw new RaftInvariantError(rule);
}
