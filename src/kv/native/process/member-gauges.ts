import { KV_HISTORY_BYTES, KV_QUOTA_BYTES } from "../../gen/kv.ts";
import { type HeldKeys, memberNames } from "../../protocol/held-keys.ts";
import { withinMemory } from "../../protocol/limit-sources.ts";
import type { Gauges, ResourceUse } from "../../protocol/resources.ts";
import type { LateReads } from "../handlers/late-reads.ts";
import type { Log } from "../log/log.ts";
import type { HistoryDebt } from "../node/background/history-debt.ts";
import type { LeaseCapacity } from "../node/lease-capacity.ts";
import type { MemoryFigures } from "../node/memory-state.ts";
import type { WriteQueue } from "../node/write-queue.ts";
import type { ClientSnapshots } from "../snapshots/for-clients.ts";
import { limitOf } from "../state/limits.ts";
import type { StateMachine } from "../state/state-machine.ts";
import type { DiskWaits } from "./disk-waits.ts";

export interface MemberGaugeParts {
  readonly machine: StateMachine;
  readonly log: Log;
  readonly writes: WriteQueue;
  readonly snapshots: ClientSnapshots;
  readonly debt: HistoryDebt;
  readonly late: LateReads;
  readonly diskWaits: DiskWaits;
  readonly leaseCapacity: LeaseCapacity;
  readonly memory: MemoryFigures;
  readonly heldKeys: () => HeldKeys | undefined;
  readonly backlogLimitBytes: () => number;
}

/** Returns the gauges for the native engine's rows in the table of resources. */
export function memberGauges(parts: MemberGaugeParts): Gauges {
  const { machine, log, writes, snapshots, leaseCapacity } = parts;
  return {
    data: () => ({ used: machine.store.liveBytes, limit: limitOf(machine, KV_QUOTA_BYTES) }),
    key_memory: () => ({
      used: machine.store.indexBytes,
      ...withinMemory(
        { limit: parts.memory.keyLimitBytes, limitSource: "key_memory_mib" },
        parts.memory.forKeysBytes,
      ),
    }),
    held_key_memory: () => useOfHeldKeys(parts.heldKeys()),
    history: () => ({ used: machine.store.historyBytes, limit: limitOf(machine, KV_HISTORY_BYTES) }),
    compacted_history: () => ({ used: machine.store.compactedBytes }),
    history_debt: () => ({ used: parts.debt.bytes, limit: parts.debt.limitBytes }),
    stamps: () => ({ used: machine.stamps.table.closedBytes }),
    leases: () => leaseCapacity.leases,
    lease_memory: () => leaseCapacity.memory,
    lock_entries: () => leaseCapacity.lockEntries,
    sessions: () => machine.sessions.use,
    session_memory: () => machine.sessions.archiveUse,
    write_queue: () => writes.use,
    backlog: () => ({ used: machine.store.uncheckpointedBytes, limit: parts.backlogLimitBytes() }),
    log: () => ({ used: log.sizeBytes }),
    disk_queue: () => parts.late.use,
    disk_waits: () => ({ used: Math.round(parts.diskWaits.average) }),
    snapshot_downloads: () => snapshots.use,
  };
}

function useOfHeldKeys(held: HeldKeys | undefined): ResourceUse {
  if (held === undefined) return { used: 0 };
  return { used: held.bytes, holders: () => [[memberNames(held.members), held.bytes]] };
}
