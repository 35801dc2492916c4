import { residentBytes } from "../../../base/resident-memory.ts";
import { SOFTWARE } from "../../../base/version.ts";
import { NO_REPORTS, type Reports, reportAnswers } from "../../front/reports.ts";
import { KvRole, KvStatus, type KvStatusRes } from "../../gen/kv.ts";
import { type RaftHelloArgs, type RaftHelloRes, type RaftRefusal, RaftStatus } from "../../gen/raft.ts";
import { NOT_FORMED } from "../../protocol/frozen-texts.ts";
import { handlersFrom, type KvHandlers } from "../../protocol/handlers.ts";
import { refusal } from "../../protocol/refusal.ts";
import type { RaftHandlers } from "../node/peers/append-call.ts";

/**
 * Returns the KV handlers for a server that has not joined a cluster yet. They serve only status and reports.
 * @param isReturning  whether the server already belongs to a cluster, and is waiting to be accepted back
 */
export function unformedKvHandlers(
  server: number,
  address: string,
  isReturning: boolean = false,
  reports: Reports = NO_REPORTS,
): KvHandlers {
  const header = { cluster: 0, server, term: 0, revision: 0 };
  const message = isReturning
    ? "this server is not back in its cluster yet: run kv_client status for the reason"
    : NOT_FORMED;
  const refused = (): object => ({ header, result: refusal(KvStatus.KV_UNAVAILABLE, message) });
  const status = (): KvStatusRes => ({
    header,
    status: {
      software: SOFTWARE,
      role: KvRole.KV_FOLLOWER,
      leader: 0,
      lastIndex: 0,
      commitIndex: 0,
      appliedIndex: 0,
      keys: 0,
      storeHash: 0,
      sessions: 0,
      memoryBytes: residentBytes(),
      alarms: 0,
      members: [{ server, address, reachable: true, matchIndex: 0 }],
    },
  });
  const answered = { null: () => {}, status, ...reportAnswers(() => header, reports) };
  return { ...handlersFrom(() => refused), ...answered };
}

/** Returns the Raft handlers for a server that has not joined its cluster yet. They serve only `null` and `hello`. */
export function unformedRaftHandlers(hello: (args: RaftHelloArgs) => RaftHelloRes): RaftHandlers {
  const refusal: RaftRefusal = { message: "the receiver has not joined its cluster yet" };
  const refused = (): { status: typeof RaftStatus.RAFT_NOT_FORMED; refusal: RaftRefusal } => ({
    status: RaftStatus.RAFT_NOT_FORMED,
    refusal,
  });
  return {
    null: () => {},
    hello,
    vote: refused,
    append: refused,
    timeoutNow: refused,
    readIndexInTerm: refused,
    forwardAuthored: refused,
    clock: refused,
    snapshotOpen: refused,
    snapshotRead: refused,
    snapshotHistory: refused,
    storeHash: refused,
    stateHash: refused,
    recordsHash: refused,
    readmit: refused,
    version: refused,
    health: refused,
    room: refused,
  };
}
