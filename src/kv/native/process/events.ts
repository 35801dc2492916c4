import type { Shortage } from "../../../base/shortage.ts";
import type { ServerId } from "../../../raft/index.ts";
import type { PortEvent } from "../../front/events.ts";
import type { RaftCommittedConfiguration } from "../../gen/raft.ts";
import type { Health, HealthCause } from "../../protocol/health.ts";
import type { Awaited } from "../members/formation.ts";
import type { ExpiredLeases } from "../node/background/lease-expirer.ts";
import type { RiseCause } from "../node/feature-levels.ts";
import type { FileSystemKind } from "./file-system.ts";

/** The events that a server reports to its operator. */
export type ServerEvent =
  | PortEvent
  /** The data directory is on a file system that may not provide reliable locking, durability or preallocation. */
  | {
      readonly kind: "unusualDisk";
      readonly fileSystem: Exclude<FileSystemKind, "plain">;
      readonly name: string;
    }
  /** An incomplete record at the end of the log was discarded after a crash. It had never been acknowledged. */
  | { readonly kind: "tornTail"; readonly bytes: number }
  /** The end of the log is lost though it was durable once; the log continues after this entry. */
  | { readonly kind: "lostTail"; readonly index: number; readonly isAccepted: boolean }
  /** This server has lost the end of its log, and asks these members for the leader, which must readmit it. */
  | { readonly kind: "returning"; readonly addresses: readonly string[] }
  /** The leader cannot readmit this server yet. The message gives the reason. */
  | { readonly kind: "notReadmitted"; readonly message: string }
  /** Startup completed an interrupted snapshot installation. The log continues after the entry `index`. */
  | { readonly kind: "snapshotCompleted"; readonly index: number }
  /** The server has begun to restore a backup, which ends at this revision. */
  | { readonly kind: "restoring"; readonly file: string; readonly revision: number }
  | { readonly kind: "restored"; readonly revision: number }
  /** The server belongs to the cluster that began with this file: there is nothing to restore. */
  | { readonly kind: "restoredBefore"; readonly file: string }
  /** The directory was restored from this path, which has been deleted or overwritten since. */
  | { readonly kind: "restoreSourceChanged"; readonly file: string }
  /** `--restore` is ignored, because the server gets its data from the cluster that added it. */
  | { readonly kind: "restoreIgnored" }
  /** With `--id=auto`, the server has determined its id. */
  | { readonly kind: "identified"; readonly server: ServerId }
  /** With `--id=auto`, the cluster's member list has no entry for this server yet. */
  | { readonly kind: "excluded"; readonly message: string; readonly isRestoring: boolean }
  /** Another server was started with this server's id. It reports the same, or exits and leaves this server waiting. */
  | { readonly kind: "sharedId"; readonly server: ServerId; readonly address: string }
  /** For the cluster to be formed these servers must answer. */
  | { readonly kind: "waiting"; readonly awaited: readonly Awaited[] }
  /** For the server to join its cluster, or to come back at a new address, one of these must answer. */
  | { readonly kind: "asking"; readonly awaited: readonly Awaited[] }
  | { readonly kind: "formed"; readonly cluster: RaftCommittedConfiguration }
  | { readonly kind: "joined"; readonly cluster: RaftCommittedConfiguration }
  /** The server has restarted as a member of its existing cluster. */
  | { readonly kind: "rejoined"; readonly cluster: RaftCommittedConfiguration }
  /** `--peers` differs from the member list in the data directory, which takes precedence. */
  | { readonly kind: "peersDiffer"; readonly addresses: readonly string[] }
  /** A member was added, removed or promoted to voter, or its address has changed. */
  | { readonly kind: "membersChanged"; readonly cluster: RaftCommittedConfiguration }
  /** The member list has `address` for this server, which differs from the address that it advertises. */
  | { readonly kind: "expectedAt"; readonly address: string }
  /** This server was removed from the cluster. It should be stopped, and need not be restarted. */
  | { readonly kind: "removed" }
  | { readonly kind: "elected"; readonly term: number }
  | { readonly kind: "following"; readonly leader: ServerId; readonly term: number }
  /** There has been no leader for several seconds, probably because there is no quorum. */
  | { readonly kind: "leaderless" }
  /** Another server refuses to be in one cluster with this one. */
  | { readonly kind: "refused"; readonly by: ServerId; readonly message: string }
  /** This server is receiving a snapshot, because the other servers have discarded log entries that it needs. */
  | { readonly kind: "receivingSnapshot"; readonly from: ServerId; readonly percent: number }
  | { readonly kind: "receivedSnapshot"; readonly from: ServerId; readonly revision: number }
  /** The received snapshot does not match its hash, and is not used. The transfer is tried again later. */
  | { readonly kind: "snapshotRefused"; readonly from: ServerId; readonly problem: string }
  | { readonly kind: "sendingSnapshot"; readonly to: ServerId; readonly revision: number }
  /** Writes are rejected because the resource `of` is exhausted. It is null when the shortage has ended. */
  | { readonly kind: "shortage"; readonly of: Shortage | null; readonly previous: Shortage | null }
  /** A write or sync has been pending for this long. */
  | { readonly kind: "diskHung"; readonly pendingMs: number }
  | { readonly kind: "diskRecovered" }
  /** The server's health state or its cause has changed. */
  | ({ readonly kind: "health" } & Health)
  /** Another server cannot be reached for some seconds now. */
  | { readonly kind: "peerLost"; readonly server: ServerId; readonly address: string }
  | {
      readonly kind: "peerBack";
      readonly server: ServerId;
      readonly address: string;
      readonly awayMs: number;
    }
  /** The cluster's feature level has risen. Only the leader knows the cause. */
  | { readonly kind: "levelRose"; readonly level: number; readonly cause: RiseCause | undefined }
  /** The level is higher than the release in `--compatible-with` supports. The server keeps running. */
  | { readonly kind: "holdTooLate"; readonly level: number; readonly release: string }
  /** A warning from the server's self-checks. The server keeps running. */
  | { readonly kind: "finding"; readonly message: string }
  | ({ readonly kind: "leasesExpired" } & ExpiredLeases)
  | { readonly kind: "handingOver"; readonly to: ServerId; readonly cause: HealthCause }
  /** The server cannot go on; the process must end. Nothing that was acknowledged is lost by that. */
  | { readonly kind: "failed"; readonly error: unknown };
