/** Counts the moves of the leadership in a server's own log, independently of the moves that the test has requested. */

/** One round of the operator's steps causes this many moves in each direction. */
const MOVES_MIN = 2;

export interface LeadershipMoves {
  readonly to: number;
  readonly from: number;
}

/**
 * The cluster's first election is not a move, and neither is a leader's own re-election.
 * @throws Error unless the leadership has moved to and from the server repeatedly
 */
export function requireLeadershipMoves(log: string): LeadershipMoves {
  const roles = log.match(/elected leader|following server/g) ?? [];
  const changes = roles.filter((role, at) => at > 0 && role !== roles[at - 1]);
  const to = changes.filter((role) => role === "elected leader").length;
  const from = changes.length - to;
  if (Math.min(to, from) < MOVES_MIN)
    throw new Error(
      `the leadership must move ${MOVES_MIN} times to and from the server that is never restarted; got ${to} to it and ${from} from it`,
    );
  return { to, from };
}
