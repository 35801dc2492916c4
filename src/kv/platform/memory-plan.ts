/**
 * The table that divides a server's memory. `MemoryAccount` applies it while the server runs.
 */

const MIB = 1 << 20;
/** The memory that the manual recommends. The sizes below apply from here on, and shrink in proportion with less. */
const RECOMMENDED_BYTES = 512 * MIB;

/** Node.js with the server's code needs this much in any container. */
const NODE_BYTES = 32 * MIB;
/** The room for garbage between two collections. */
const GARBAGE_BYTES = 24 * MIB;
/** The newest log entries, and their copies on the way to the disk and to other servers. */
const REPLICATION_BYTES = 32 * MIB;
/** The least page cache: the program's code, and data that is being written. */
const PAGE_CACHE_BYTES = 32 * MIB;
/** What the measured memory can still grow by when nothing new is admitted: the guarantees, and entries on their way. */
const OVERSHOOT_BYTES = 24 * MIB;
/** The further growth that is no less in a small server: a last step of the state, and the copies of the largest writes. */
const FIXED_OVERSHOOT_BYTES = 16 * MIB;
/** Clients are held back this much earlier than the state, so that their load alone rarely stops puts. */
const SHORT_TO_FULL_BYTES = 8 * MIB;
const SESSION_RESERVE_BYTES = 32 * MIB;

export type Engine = "native" | "gateway";

export type ShareName =
  | "state"
  | "connections"
  | "httpConnections"
  | "polls"
  | "recordCache"
  | "backlog"
  | "uploads"
  | "requests"
  | "responses"
  | "httpBodies"
  | "etcdCalls"
  | "etcdCache";

/** The order in which shares get memory. A share must make room for the shares of an earlier rank. */
export const Rank = {
  /** Replicated state, which a server cannot drop. */
  STATE: 0,
  /** Memory that a client keeps for hours, and that only disconnecting it frees. */
  LASTING: 1,
  /** Changes that wait for a checkpoint. */
  BACKLOG: 2,
  /** Work that can wait, and caches that can shrink. */
  PASSING: 3,
} as const;

export type Rank = (typeof Rank)[keyof typeof Rank];

interface ShareRow {
  readonly rank: Rank;
  /** The memory that the share can always use, in a server with the recommended memory or more. */
  readonly guaranteedMib: number;
  /** The guarantee does not shrink in a small server, because one request may need all of it. */
  readonly isFixed?: true;
  /** The use of the process from which the share does not grow. The state has a rule of its own. Default: short. */
  readonly stopsAt?: "exhausted" | "never";
  /** The engine that has this share. Default: both. */
  readonly engine?: Engine;
}

export const SHARES: Readonly<Record<ShareName, ShareRow>> = {
  state: { rank: Rank.STATE, guaranteedMib: 0, stopsAt: "never", engine: "native" },
  recordCache: { rank: Rank.STATE, guaranteedMib: 16, engine: "native" },
  connections: { rank: Rank.LASTING, guaranteedMib: 10 },
  httpConnections: { rank: Rank.LASTING, guaranteedMib: 4 },
  // Each long poll ends and begins again, so a share that could not grow would shrink to its guarantee.
  polls: { rank: Rank.LASTING, guaranteedMib: 2, stopsAt: "exhausted" },
  backlog: { rank: Rank.BACKLOG, guaranteedMib: 16, engine: "native" },
  uploads: { rank: Rank.PASSING, guaranteedMib: 5, isFixed: true },
  requests: { rank: Rank.PASSING, guaranteedMib: 8 },
  responses: { rank: Rank.PASSING, guaranteedMib: 6 },
  httpBodies: { rank: Rank.PASSING, guaranteedMib: 3 },
  etcdCalls: { rank: Rank.PASSING, guaranteedMib: 48, engine: "gateway" },
  etcdCache: { rank: Rank.PASSING, guaranteedMib: 16, engine: "gateway" },
};

export const SHARE_NAMES = Object.keys(SHARES) as ShareName[];

/** How a server divides its memory. All parts add up to `totalBytes`, unless that is too little for the guarantees. */
export interface MemoryPlan {
  /** The memory of the container or machine. */
  readonly totalBytes: number;
  /** The memory for Node.js and its garbage. */
  readonly runtimeBytes: number;
  readonly replicationBytes: number;
  readonly pageCacheBytes: number;
  /** From this use on, memory is short: no share grows beyond its guarantee. */
  readonly shortBytes: number;
  /** From this use on, the process has no room for more keys or leases. */
  readonly fullBytes: number;
  /** From this use on, the reserve for sessions and long polls is used up too. */
  readonly exhaustedBytes: number;
  /** Sessions may exceed the limit on the state by this much, so that new clients can delete from a full store. */
  readonly sessionReserveBytes: number;
  /** The memory that each share can use whatever the others hold. */
  readonly guaranteedBytes: Readonly<Record<ShareName, number>>;
  /** The rest, which the shares take in the order of their ranks. */
  readonly commonBytes: number;
}

export function memoryPlan(totalBytes: number, engine: Engine): MemoryPlan {
  const scale = Math.min(1, totalBytes / RECOMMENDED_BYTES);
  const scaled = (bytes: number): number => Math.floor(scale * bytes);
  const runtimeBytes = NODE_BYTES + scaled(GARBAGE_BYTES);
  const replicationBytes = engine === "native" ? scaled(REPLICATION_BYTES) : 0;
  const pageCacheBytes = scaled(PAGE_CACHE_BYTES);
  const shortBytes = totalBytes - pageCacheBytes - scaled(OVERSHOOT_BYTES) - FIXED_OVERSHOOT_BYTES;
  const fullBytes = shortBytes + scaled(SHORT_TO_FULL_BYTES);
  const sessionReserveBytes = scaled(SESSION_RESERVE_BYTES);
  let commonBytes = totalBytes - runtimeBytes - replicationBytes - pageCacheBytes;
  const guaranteedBytes = {} as Record<ShareName, number>;
  for (const name of SHARE_NAMES) {
    const row = SHARES[name];
    const bytes = (row.engine ?? engine) === engine ? row.guaranteedMib * MIB : 0;
    guaranteedBytes[name] = row.isFixed ? bytes : scaled(bytes);
    commonBytes -= guaranteedBytes[name];
  }
  return {
    totalBytes,
    runtimeBytes,
    replicationBytes,
    pageCacheBytes,
    shortBytes,
    fullBytes,
    exhaustedBytes: fullBytes + sessionReserveBytes / 2,
    sessionReserveBytes,
    guaranteedBytes,
    commonBytes: Math.max(0, commonBytes),
  };
}
