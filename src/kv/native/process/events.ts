import type { Shortage } from "../../../base/shortage.ts";
import type { ServerId } from "../../../raft/index.ts";
import type { PortEvent } from "../../front/events.ts";
import type { RaftCluster } from "../../gen/raft.ts";
import type { Awaited } from "../members/formation.ts";
import type { ExpiredLeases } from "../node/background/lease-keeper.ts";
import type { FileSystemKind } from "./file-system.ts";

/** What happens in the life of a member that its operator should know. */
export type ServerEvent =
  | PortEvent
  /** The data directory lies on a file system that may not keep all promises. */
  | {
      readonly kind: "unusualDisk";
      readonly fileSystem: Exclude<FileSystemKind, "plain">;
      readonly name: string;
    }
  /** The end of the log was not written to the end when the server ended last; it was never acknowledged. */
  | { readonly kind: "tornTail"; readonly bytes: number }
  /** The end of the log is lost though it was durable once; the log continues after this entry. */
  | { readonly kind: "lostTail"; readonly index: number; readonly isAccepted: boolean }
  /** For that reason the leader has to readmit this server; one of these is asked who that is. */
  | { readonly kind: "returning"; readonly addresses: readonly string[] }
  /** The leader has a reason to make this server wait. */
  | { readonly kind: "notReadmitted"; readonly message: string }
  /**
   * The server had ended in the middle of taking in a snapshot; the log continues after that, at this entry.
   */
  | { readonly kind: "snapshotCompleted"; readonly index: number }
  /** The store of a snapshot file is being taken over, up to this revision. */
  | { readonly kind: "restoring"; readonly file: string; readonly revision: number }
  | { readonly kind: "restored"; readonly revision: number }
  /** The server belongs to the cluster that began with this file: there is nothing to restore. */
  | { readonly kind: "restoredBefore"; readonly file: string }
  /** The directory was restored from this path, which has been deleted or overwritten since. */
  | { readonly kind: "restoreSourceChanged"; readonly file: string }
  /** The server has its data from the cluster that added it. */
  | { readonly kind: "restoreIgnored" }
  /** With `--id=auto`: from now on it is this server. */
  | { readonly kind: "identified"; readonly server: ServerId }
  /** With `--id=auto`: the cluster has no seat for this server yet. */
  | { readonly kind: "excluded"; readonly message: string }
  /**
   * Another server was started with the id of this one. It is told the same, or ends and leaves this one
   * waiting.
   */
  | { readonly kind: "sharedId"; readonly server: ServerId; readonly address: string }
  /** For the cluster to be formed these servers must answer. */
  | { readonly kind: "waiting"; readonly awaited: readonly Awaited[] }
  /** For the server to join its cluster, or to come back at a new address, one of these must answer. */
  | { readonly kind: "asking"; readonly awaited: readonly Awaited[] }
  | { readonly kind: "formed"; readonly cluster: RaftCluster }
  | { readonly kind: "joined"; readonly cluster: RaftCluster }
  /** A member from before, back from a stop. */
  | { readonly kind: "rejoined"; readonly cluster: RaftCluster }
  /** `--peers` names other servers than the data directory, which counts. */
  | { readonly kind: "peersDiffer"; readonly addresses: readonly string[] }
  /** A server was added or removed, votes by now, or has moved. */
  | { readonly kind: "membersChanged"; readonly cluster: RaftCluster }
  /** The others look for this server at another address than it has. */
  | { readonly kind: "expectedAt"; readonly address: string }
  /** This server is no member any more: it is to be stopped, and need not be started again. */
  | { readonly kind: "removed" }
  | { readonly kind: "elected"; readonly term: number }
  | { readonly kind: "following"; readonly leader: ServerId; readonly term: number }
  /** Nobody has led for some seconds: without a majority nobody can. */
  | { readonly kind: "leaderless" }
  /** Another server refuses to be in one cluster with this one. */
  | { readonly kind: "refused"; readonly by: ServerId; readonly message: string }
  /** The others have discarded the entries that this server needs: it gets their store instead. */
  | { readonly kind: "receivingSnapshot"; readonly from: ServerId; readonly percent: number }
  | { readonly kind: "receivedSnapshot"; readonly from: ServerId; readonly revision: number }
  /** The received snapshot does not match its hash, and is not used. The transfer is tried again later. */
  | { readonly kind: "snapshotRefused"; readonly from: ServerId; readonly problem: string }
  | { readonly kind: "sendingSnapshot"; readonly to: ServerId; readonly revision: number }
  /** Writes are refused because this is used up; null: there is enough again. */
  | { readonly kind: "shortage"; readonly of: Shortage | null }
  /** A write or sync has been pending for this long. */
  | { readonly kind: "diskHung"; readonly pendingMs: number }
  | { readonly kind: "diskRecovered" }
  /** Another server cannot be reached for some seconds now. */
  | { readonly kind: "peerLost"; readonly server: ServerId; readonly address: string }
  | {
      readonly kind: "peerBack";
      readonly server: ServerId;
      readonly address: string;
      readonly awayMs: number;
    }
  /** What the server has noticed in checking itself; it continues. */
  | { readonly kind: "finding"; readonly message: string }
  | ({ readonly kind: "leasesExpired" } & ExpiredLeases)
  | { readonly kind: "handingOver"; readonly to: ServerId; readonly cause?: "blockedPort" | undefined }
  /** The server cannot go on; the process must end. Nothing that was acknowledged is lost by that. */
  | { readonly kind: "failed"; readonly error: unknown };
