/** The one table that decides which writes the leader refuses for lack of memory or space. */

import { KvStatus } from "../../gen/kv.ts";
import { hasSession } from "../../protocol/arguments.ts";
import { toLatin1 } from "../../protocol/model/latin1.ts";
import type { ArgsOf, WriteName } from "../../protocol/procedures.ts";
import { refusal } from "../../protocol/refusal.ts";
import { MemoryState } from "../node/memory-state.ts";
import type { LimitRefusal } from "../node/quota.ts";
import { isWayOut } from "../state/growth.ts";
import type { StateMachine } from "../state/state-machine.ts";
import type { HandlerContext } from "./context.ts";

type Parts = Pick<HandlerContext, "machine" | "growth" | "quota" | "reserve" | "leaseCapacity">;
type Args = ArgsOf<WriteName>;

export type WriteKind =
  /** Adds keys, values or lock entries. */
  | "data"
  /** Adds data, but may help to free space. See `isWayOut`. */
  | "wayOut"
  /** Grants a new lease. */
  | "lease"
  /** Adds only history, as a delete does. */
  | "removal"
  /** Changes no key and may free space, as a compaction does. */
  | "cleanup";

interface Limit {
  isReached(parts: Parts, name: WriteName, args: Args): boolean;
  /** Returns the refusal, and counts it. */
  refuse(parts: Parts): LimitRefusal;
}

const memoryIs = (state: MemoryState): Limit => ({
  isReached: ({ growth }) => growth.state >= state,
  refuse: ({ growth }) => growth.refuseHere(),
});

/** Every voter must apply what the leader commits, so the fullest one decides. */
const fullVoter: Limit = {
  isReached: ({ growth }) => growth.findFullVoter() !== 0,
  refuse: ({ growth }) => growth.refuseForVoter(),
};

const quota: Limit = {
  isReached: (parts) => parts.quota.isFull,
  refuse: (parts) => refusal(KvStatus.KV_NO_SPACE, parts.quota.message),
};

const diskReserve = (isWayOut: boolean): Limit => ({
  isReached: ({ reserve }) => reserve.isReached(isWayOut),
  refuse: ({ reserve }) => refusal(KvStatus.KV_NO_SPACE, reserve.message),
});

const leases: Limit = {
  isReached: ({ leaseCapacity }) => !leaseCapacity.hasRoomForGrant,
  refuse: ({ leaseCapacity }) => leaseCapacity.refuseGrant(),
};

const lockEntries: Limit = {
  isReached: ({ leaseCapacity }, name) => joinsLockQueue(name) && !leaseCapacity.hasRoomForLock,
  refuse: ({ leaseCapacity }) => leaseCapacity.refuseLock(),
};

/** Even a write that adds no key needs memory if it opens a session. */
const sessions: Limit = {
  isReached: ({ growth }, _name, args) => !growth.hasRoomForSessions && opensSession(args),
  refuse: ({ growth }) => growth.refuseSession(),
};

/** The last sessions are left to new clients that delete or lock. */
const lastSessions: Limit = {
  isReached: ({ machine }, _name, args) =>
    opensSession(args) && machine.sessions.isNearlyFull(machine.logTimeMs),
  refuse: sessions.refuse,
};

const { FULL, OVERFULL, BLOCKED } = MemoryState;

const LIMITS: Readonly<Record<WriteKind, readonly Limit[]>> = {
  data: [memoryIs(FULL), quota, diskReserve(false), lockEntries, fullVoter, sessions, lastSessions],
  wayOut: [memoryIs(OVERFULL), diskReserve(true), lockEntries, sessions],
  lease: [memoryIs(OVERFULL), leases, fullVoter],
  removal: [memoryIs(OVERFULL), sessions],
  cleanup: [memoryIs(BLOCKED), sessions],
};

/**
 * Returns the refusal of a write, or undefined if it may proceed. A retry of an applied write is not refused, because it
 * only fetches the earlier result.
 * @param kind  the kind that the procedure and its arguments show
 * @throws RecordsNeeded
 */
export function refusalAtLimit(
  parts: Parts,
  kind: WriteKind,
  name: WriteName,
  args: Args,
): LimitRefusal | undefined {
  if (limitReached(parts, kind, name, args) === undefined || isApplied(parts.machine, args)) return undefined;
  return limitReached(parts, kindByEffect(parts.machine, kind, name, args), name, args)?.refuse(parts);
}

function limitReached(parts: Parts, kind: WriteKind, name: WriteName, args: Args): Limit | undefined {
  for (const limit of LIMITS[kind]) if (limit.isReached(parts, name, args)) return limit;
  return undefined;
}

/** Compares a write with the store, which is costly. Granting an existing lease only renews it. */
function kindByEffect(machine: StateMachine, kind: WriteKind, name: WriteName, args: Args): WriteKind {
  if (kind === "data" && isWayOut(machine, name, args)) return "wayOut";
  if (kind !== "lease") return kind;
  const { lease } = args as ArgsOf<"leaseGrant">;
  return machine.leases.get(toLatin1(lease)) === undefined ? "lease" : "removal";
}

function opensSession(args: Args): boolean {
  return "session" in args && args.sequence === 1 && hasSession(args);
}

function joinsLockQueue(name: WriteName): boolean {
  return name === "lock" || name === "lockWithLimit";
}

export function isApplied({ sessions }: StateMachine, args: Args): boolean {
  return "session" in args && sessions.remembers(toLatin1(args.session), args.sequence);
}
