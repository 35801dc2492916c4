/** What a member is made from. A real server and the simulator differ only in these ports and values. */

import type { OnEvent } from "../../events/events.ts";
import type { Meters } from "../../front/monitor/meters.ts";
import type { MemoryAccount } from "../../platform/memory-account.ts";
import type { Clock, Disk, Network, Random } from "../../platform/ports.ts";
import type { KvLimits } from "../../protocol/arguments.ts";
import type { LevelHold } from "../../protocol/releases.ts";
import type { HandlerContext } from "../handlers/context.ts";
import type { SearchPace } from "../handlers/searches.ts";
import { SEARCH_PACE } from "../handlers/searches.ts";
import type { Log } from "../log/log.ts";
import type { Membership } from "../members/membership.ts";
import type { DiskCondition } from "../node/health/server-health.ts";
import type { DiskRoomParts } from "../node/space/disk-room.ts";
import { IMAGE_CHANGES_MIN } from "../policy.ts";
import type { StateMachine } from "../state/state-machine.ts";
import { leaseLimitBytes, memoryLimits } from "./memory-limits.ts";

export interface MemberOptions {
  readonly membership: Membership;
  readonly log: Log;
  readonly machine: StateMachine;

  readonly clock: Clock;
  readonly random: Random;
  readonly disk: MemberDisk;
  readonly port: MemberPort;
  readonly onEvent: OnEvent;

  readonly heartbeatMs: number;
  readonly electionTimeoutMs: number;
  /** Whether a silent member is suspected before the election timeout. */
  readonly suspectsEarly: boolean;
  readonly requestTimeoutMs: number;
  readonly limits: KvLimits;
  /** Returns the memory limit for the index of keys and their history. */
  readonly keyMemoryBytes: () => number;
  /** How much of the log is kept for members that lack it. A member that lacks more gets a snapshot. */
  readonly logRetainBytes: number;
  /** The disk space that is kept for deletes, or undefined to let it depend on the number of keys. */
  readonly diskReserveBytes: number | undefined;
  /** The earlier release whose feature level this server reports, if any. */
  readonly hold: LevelHold | undefined;
  /** See `DirectoryIdentity`. */
  readonly firstAdmins?: readonly string[] | undefined;
  /** See `FirstRulesParts`. */
  readonly namedAdmins?: readonly string[] | undefined;
  /** Whether clients can have certificates. Default: false. */
  readonly hasTls?: boolean;
  readonly policy: MemberPolicy;
}

/** The disk that holds the data directory. */
export interface MemberDisk extends Omit<DiskCondition, "isLow"> {
  readonly directory: Disk;
  readonly space: DiskRoomParts["space"];
}

/** What a member uses of the server's `ClientPort`. */
export type MemberPort = HandlerContext["port"] & {
  readonly network: Network;
  readonly memory: MemoryAccount;
  readonly observation: { readonly meters: Meters };
};

/** The values that no flag sets, and that the simulator replaces. */
export interface MemberPolicy {
  /** The size of the pieces in which snapshots are sent and received. */
  readonly snapshotPieceBytes: number;
  /** The fewest changes between two images of the key index. */
  readonly imageChangesMin: number;
  /** Limits the work that reads of past revisions do at a time. */
  readonly searchPace: SearchPace;
  readonly backlogBytes: (totalBytes: number) => number;
  readonly leaseBytes: typeof leaseLimitBytes;
}

export const MEMBER_POLICY: MemberPolicy = {
  snapshotPieceBytes: 1 << 20,
  imageChangesMin: IMAGE_CHANGES_MIN,
  searchPace: SEARCH_PACE,
  backlogBytes: (totalBytes) => memoryLimits(totalBytes).backlogBytes,
  leaseBytes: leaseLimitBytes,
};
