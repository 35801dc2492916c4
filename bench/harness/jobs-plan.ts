/** The work of one round of the part `jobs`. `workers/jobs.ts` and `peers/etcd-load/jobs.go` implement it. */
export interface JobsPlan {
  /** A prefix that no earlier round has used. */
  readonly prefix: string;
  /** Before the contests, this many loops update a key each for `warmUpMs`. */
  readonly warmUpLoops: number;
  readonly warmUpMs: number;
  readonly contests: readonly Contest[];
  readonly contestMs: number;
  /** The number of caches or watches. Each has its own client, and the contests use the same clients. */
  readonly readers: number;
  readonly writes: number;
  readonly writePauseMs: number;
}

/** Loops that increment one counter, spread evenly over a number of clients. */
export interface Contest {
  readonly contenders: number;
  readonly clients: number;
}

export interface ContestResult {
  readonly perSecond: number;
  readonly slowestMs: number;
}

export interface JobsResult {
  readonly contests: readonly ContestResult[];
  /** For each write, the time from its start until the last reader had it. */
  readonly deliveriesMs: readonly number[];
}

/** The result of `workers/cache-load.ts` for one prefix. */
export interface CacheCost {
  readonly loadMs: number;
  readonly memoryMib: number;
  readonly bytesSentByReads: number;
}
