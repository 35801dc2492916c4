import { LOG_ENTRY_MAX } from "../../../src/kv/gen/log.ts";
import { holdFor } from "../../../src/kv/protocol/releases.ts";
import type { SimulatedClusterOptions } from "../../support/simulated/cluster.ts";
import { Dice } from "./dice.ts";
import { CHAIN_FAULTS, FAULT_NAMES, type FaultName, MEMBER_FAULTS, MEMORY_FAULTS } from "./faults/names.ts";
import type { ProgramMix } from "./program.ts";
import { STORM_BUDGET, type Work } from "./work-budget.ts";

/** What a run is like: all of it is drawn from its seed, and can be said on a command line. */
export interface Scenario {
  readonly seed: number;
  readonly cluster: SimulatedClusterOptions & { readonly servers: number };
  /** The clients make extreme calls of all procedures (`extremes/`), in place of those whose histories are checked. */
  readonly isExtreme: boolean;
  readonly clients: number;
  /** Of each client, at most. */
  readonly operations: number;
  readonly mix: OperationMix;
  /** The same for programs that use `KvClient`. */
  readonly programMix: ProgramMix;
  readonly keys: number;
  readonly valueBytes: number;
  /** How long a client thinks between two operations, at most. */
  readonly pauseMs: number;
  /** How long faults go on. */
  readonly stormMs: number;
  /** Whether the run ends with a burst of cold writes beside a lock holder, in a cluster of its own. */
  readonly hasColdBurst?: boolean;
  /** Whether the run ends with a cluster of its own at the end of its memory. */
  readonly hasSqueeze?: boolean;
  /** The work after which the faults end, even if `stormMs` has not passed. */
  readonly stormBudget: Work;
  readonly faults: readonly FaultName[];
  /** How often anything goes wrong, at most. */
  readonly strikes: number;
  /** From one fault of a kind to the next, on average. */
  readonly betweenMs: number;
  /** A disk operation takes up to so long. */
  readonly diskMs: number;
  /** What is written to the store is durable after so long. */
  readonly checkpointMs: number;
  /** Whether the run ends by filling the disks with puts (`ReserveCheck`). */
  readonly fillsDisks: boolean;
}

/** How often each kind of operation is drawn, compared with the others. */
export interface OperationMix {
  readonly put: number;
  readonly delete: number;
  readonly conditionalPut: number;
  readonly putWithoutSession: number;
  readonly get: number;
  readonly serializableGet: number;
  /** Of several keys, as of now and of before. */
  readonly ranges: number;
}

/** What of a scenario can be made smaller, to see whether it still fails. */
export interface Limits {
  /** Default: one seed in sixteen is. */
  readonly isExtreme?: true | undefined;
  /** Whether reads wait for the disk. By default, they do in one seed in four. */
  readonly isCold?: true | undefined;
  /** Whether a cluster is taken to the end of its memory. By default, that happens in one seed in 32. */
  readonly hasSqueeze?: true | undefined;
  readonly clients?: number | undefined;
  readonly operations?: number | undefined;
  readonly strikes?: number | undefined;
  readonly faults?: readonly FaultName[] | undefined;
}

const PREVIOUS_RELEASE = holdFor("2.0.0");

/** The size of the disk reserve, in log segments. As on a real server, it holds two segments and a checkpoint. */
const RESERVE_SEGMENTS = 4;

/** The account of some clusters. The fault `fullMemory` lowers it to just below what their keys use. */
const SMALL_ACCOUNT_BYTES = 16 << 20;

const DISTURBANCES = FAULT_NAMES.filter(
  (name) => name !== "longAbsence" && ![...MEMBER_FAULTS, ...MEMORY_FAULTS].some((other) => other === name),
);

/** Every seed has a weather of its own: what is rare in one run is common in the next, and most of it is absent in some. */
export function drawScenario(seed: number, limits: Limits = {}): Scenario {
  const dice = new Dice(seed, "scenario");
  const servers = dice.pick([1, 2, 3, 3, 3, 3, 3, 3, 4, 5, 5, 5]);
  const scenario = {
    seed,
    isExtreme: false,
    cluster: {
      seed,
      servers,
      ...drawCluster(dice, servers, seed),
      ...drawSessions(new Dice(seed, "sessions")),
      // Every other cluster starts at the level of the previous release, and is upgraded during the storm.
      hold: seed % 2 === 0 ? PREVIOUS_RELEASE : undefined,
      coldStore: drawColdStore(new Dice(seed, "cold"), limits),
      stateMemoryBytes: new Dice(seed, "memory").oneIn(3) ? SMALL_ACCOUNT_BYTES : undefined,
    },
    clients: dice.between(1, 6),
    operations: dice.pick([20, 100, 200]),
    mix: { ...drawMix(dice), ranges: new Dice(seed, "ranges").between(0, 2) },
    programMix: drawProgramMix(new Dice(seed, "programs")),
    keys: dice.pick([1, 2, 4, 10]),
    valueBytes: dice.pick([0, 0, 20, 200]),
    pauseMs: dice.pick([5, 30, 100]),
    // In a long one there is a time without writes, in which the store comes to have all that is in the log.
    stormMs: dice.oneIn(6) ? dice.between(12_000, 16_000) : dice.between(2_000, 8_000),
    stormBudget: STORM_BUDGET,
    faults: [...drawFaults(dice, seed), ...MEMORY_FAULTS.filter(() => new Dice(seed, "crowds").oneIn(8))],
    strikes: Number.POSITIVE_INFINITY,
    betweenMs: dice.between(500, 3_000),
    diskMs: dice.pick([0.1, 1, 8]),
    checkpointMs: dice.pick([0.1, 5, 100]),
    fillsDisks: false,
    hasColdBurst: new Dice(seed, "bursts").oneIn(limits.isCold ? 4 : 64),
    hasSqueeze: new Dice(seed, "squeezes").oneIn(32),
  };
  const given = Object.fromEntries(Object.entries(limits).filter(([, limit]) => limit !== undefined));
  const isExtreme = limits.isExtreme ?? new Dice(seed, "extreme").oneIn(16);
  return { ...withReserve(isExtreme ? withExtremeClients(scenario) : scenario), ...given };
}

function drawColdStore(dice: Dice, { isCold }: Limits): SimulatedClusterOptions["coldStore"] {
  if (!dice.oneIn(4) && !isCold) return undefined;
  return { loadMs: dice.pick([1, 10, 60]), switchChance: dice.pick([0, 0.1, 0.5]) };
}

/** Most clusters keep a disk reserve. The others run as with `--disk-reserve-mib=0`. */
function withReserve(scenario: Scenario): Scenario {
  const { seed, cluster, isExtreme } = scenario;
  const dice = new Dice(seed, "reserve");
  if (dice.oneIn(4)) return scenario;
  return {
    ...scenario,
    cluster: { ...cluster, reserveBytes: RESERVE_SEGMENTS * cluster.log!.segmentBytes! },
    fillsDisks: !isExtreme && dice.oneIn(4),
  };
}

/** Megabytes must get through, and times are measured by one clock. What they need most is servers that come back. */
function withExtremeClients(scenario: Scenario): Scenario {
  const { seed, cluster, faults } = scenario;
  const dice = new Dice(seed, "extremes");
  const { sessionLimits: sessions } = cluster;
  // A segment has room for the largest call. With small ones the log is soon cut, and snapshots are needed.
  const segmentBytes = dice.pick([1 << 14, 1 << 16, 1 << 16, LOG_ENTRY_MAX + (1 << 12)]);
  return {
    ...scenario,
    isExtreme: true,
    cluster: {
      ...cluster,
      servers: Math.min(3, cluster.servers),
      clockSpeeds: [],
      log: { segmentBytes, tailLimitBytes: segmentBytes },
      logRetainBytes: segmentBytes,
      limits: { rangeBytes: dice.pick([100, 1 << 20, 1 << 20]) },
      snapshotPieceBytes: 1 << dice.between(16, 20),
      searchedKeys: dice.pick([500, 5_000]),
      ...(sessions && { sessionLimits: { ...sessions, archive: { pages: 1_000, pageBytes: 1_500 } } }),
    },
    clients: dice.between(1, 3),
    operations: dice.pick([10, 40, 150]),
    stormMs: dice.between(8_000, 25_000),
    betweenMs: dice.between(2_000, 8_000),
    checkpointMs: dice.pick([0.1, 5, 100, 300]),
    // Some mistakes take a leader that stays.
    faults: dice.oneIn(4)
      ? []
      : [
          ...new Set([
            ...faults.filter(() => dice.oneIn(4)),
            ...(["kill", "leftBehind", "longAbsence", "stop"] as const).filter(() => !dice.oneIn(3)),
          ]),
        ],
  };
}

/** Every other cluster keeps its members, and in some a chain of events is left alone. */
function drawFaults(dice: Dice, seed: number): FaultName[] {
  const disturbances = DISTURBANCES.filter(() => dice.oneIn(3));
  const calm = new Dice(seed, "calm");
  if (calm.oneIn(4)) return [calm.pick(CHAIN_FAULTS)];
  const turnover = new Dice(seed, "members");
  return turnover.oneIn(2)
    ? [...disturbances, ...MEMBER_FAULTS.filter(() => turnover.oneIn(2))]
    : disturbances;
}

function drawCluster(dice: Dice, servers: number, seed: number): SimulatedClusterOptions {
  const electionTimeoutMs = dice.pick([150, 300, 300, 600]);
  const segmentBytes = 1 << dice.between(11, 14);
  const isSkewed = dice.oneIn(2);
  return {
    times: {
      heartbeatMs: Math.round(electionTimeoutMs / dice.between(3, 8)),
      electionTimeoutMs,
      // With the shortest timeout, a pause that `LeadershipWatch` cannot see would already cause a suspicion.
      suspectsEarly: electionTimeoutMs > 150 && !new Dice(seed, "detector").oneIn(3),
      requestTimeoutMs: dice.pick([500, 2_000]),
    },
    // Often the log is discarded so soon that whoever was away needs a snapshot.
    log: { segmentBytes, tailLimitBytes: segmentBytes >> dice.between(0, 2) },
    ...(dice.oneIn(3) ? {} : { logRetainBytes: segmentBytes * dice.between(1, 3) }),
    // Often a range does not fit into one answer.
    limits: { rangeBytes: 1 << dice.between(4, 11) },
    snapshotPieceBytes: 1 << dice.between(7, 11),
    clockSpeeds: Array.from({ length: servers }, () => (isSkewed ? dice.fraction(0.8, 1.25) : 1)),
  };
}

function drawProgramMix(dice: Dice): ProgramMix {
  const often = (): number => (dice.oneIn(3) ? 0 : dice.between(1, 5));
  return {
    put: dice.between(1, 8),
    delete: often(),
    conditionalPut: often(),
    conditionalDelete: often(),
    get: dice.between(1, 8),
    serializableGet: often(),
    pastGet: often(),
    range: often(),
    together: often(),
    abortedPut: dice.oneIn(2) ? 0 : 1,
    // Each takes many calls.
    backup: dice.oneIn(2) ? 0 : 0.5,
  };
}

/** What takes thousands of sessions and keys elsewhere comes with a few of them in most runs. */
function drawSessions(dice: Dice): SimulatedClusterOptions {
  if (dice.oneIn(4)) return {};
  const archive = { pages: 1_000, pageBytes: dice.pick([280, 400, 1_000]) };
  return {
    sessionLimits: { sessions: 131_072, active: dice.between(1, 3), archive },
    searchedKeys: dice.between(1, 3),
  };
}

function drawMix(dice: Dice): Omit<OperationMix, "ranges"> {
  const often = (): number => (dice.oneIn(3) ? 0 : dice.between(1, 5));
  return {
    put: dice.between(1, 8),
    delete: often(),
    conditionalPut: often(),
    putWithoutSession: often(),
    get: dice.between(1, 8),
    serializableGet: often(),
  };
}
