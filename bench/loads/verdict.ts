/** Decides whether one build did clearly worse than another in the same situation. */

export type Failure =
  | "the preparation failed"
  | "a server was killed or exited"
  | "a call of the load failed"
  | "a call of the separate client failed"
  | "a lock was lost"
  | "the service did not come back";

/** What one build did in one run. */
export interface Outcome {
  /** Each kind of failure that happened, with the details of its first occurrence. */
  readonly failures: ReadonlyMap<Failure, string>;
  /** The separate client's slowest call. */
  readonly slowestMs: number;
  readonly loadMs: number;
  /** The CPU time of the servers and the clients during the load. */
  readonly cpuMs: number;
}

export interface Round {
  readonly ours: Outcome;
  readonly release: Outcome;
}

export interface Verdict {
  readonly worse: readonly string[];
  /** The failures that only the release has. */
  readonly better: readonly string[];
  readonly rounds: readonly Round[];
}

/** A difference counts only if so many rounds in a row have one. Its symptom may vary. */
const ROUNDS = 3;
/** Shorter times vary too much to be compared. */
const NOTICEABLE_MS = 1_000;

/** Runs one round, and further rounds for as long as a difference appears in each. */
export async function judgeRounds(runRound: (number: number) => Promise<Round>): Promise<Verdict> {
  const rounds: Round[] = [];
  const inAllRounds = (find: (round: Round) => string[]): string[] =>
    rounds.every((round) => find(round).length > 0) ? [...new Set(rounds.flatMap(find))] : [];
  for (;;) {
    rounds.push(await runRound(rounds.length));
    const worse = inAllRounds(({ ours, release }) => [...onlyIn(ours, release), ...slowdowns(ours, release)]);
    const better = inAllRounds(({ ours, release }) => onlyIn(release, ours));
    if (rounds.length === ROUNDS || worse.length + better.length === 0) return { worse, better, rounds };
  }
}

function onlyIn(one: Outcome, other: Outcome): Failure[] {
  // A build that never got to the load shows nothing about the other build's failures under it.
  if (other.failures.has("the preparation failed")) return [];
  return [...one.failures.keys()].filter((failure) => !other.failures.has(failure));
}

/** A release that fails can be quick just because it gives up, so its times are then no standard. */
function slowdowns(ours: Outcome, release: Outcome): string[] {
  const exceeds = (figure: "slowestMs" | "loadMs" | "cpuMs", factor: number): boolean =>
    ours[figure] > NOTICEABLE_MS && ours[figure] >= factor * release[figure];
  const hasOnlyLoadFailed = [...release.failures.keys()].every((one) => one === "a call of the load failed");
  const found: string[] = [];
  if (hasOnlyLoadFailed && exceeds("slowestMs", 5)) found.push("the slowest call takes five times as long");
  if (release.failures.size > 0) return found;
  if (exceeds("loadMs", 2)) found.push("the load takes twice as long");
  if (exceeds("cpuMs", 2)) found.push("the load takes twice the CPU time");
  return found;
}

export function describeOutcome({ failures, slowestMs, loadMs, cpuMs }: Outcome): string {
  const seconds = (ms: number): string => `${(ms / 1_000).toFixed(2)} s`;
  const times = `load ${seconds(loadMs)}, CPU ${seconds(cpuMs)}, slowest call ${seconds(slowestMs)}`;
  return [times, ...[...failures].map(([failure, details]) => `${failure} (${details})`)].join("; ");
}
