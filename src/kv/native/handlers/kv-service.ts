/**
 * The native engine's RPC handlers: the KV program for clients, and the Raft program for other servers
 * (`raft-service.ts`). Start reading at `kvHandlers` below, then `routes.ts`, which sends writes to the log and makes
 * reads linearizable.
 */

import { NO_REPORTS, type Reports, reportAnswers } from "../../front/reports.ts";
import { KvStatus } from "../../gen/kv.ts";
import type { KvHandlers } from "../../protocol/handlers.ts";
import { type AccessAnswerParts, accessAnswers } from "./access.ts";
import { answerHeader } from "./answer-header.ts";
import { historyAnswers } from "./history.ts";
import { type LeaseAnswerParts, leaseAnswers } from "./leases.ts";
import { LimitedQueues } from "./limited-queues.ts";
import { listAnswers } from "./lists.ts";
import { lockHolderAnswers } from "./lock-holders.ts";
import { waitForTurn } from "./lock-turns.ts";
import { type MemberAnswerParts, memberAnswers } from "./members.ts";
import { type PairAnswerParts, pairAnswers } from "./pairs.ts";
import { type ReplicaAnswerParts, replicaAnswers } from "./replicas.ts";
import { logAnswers } from "./revision-log.ts";
import { type RouteParts, routed } from "./routes.ts";
import { type ServerStatusParts, serverStatus } from "./server-status.ts";
import { type SettingsAnswerParts, settingsAnswers } from "./settings.ts";
import { type SnapshotAnswerParts, snapshotAnswers } from "./snapshots.ts";
import { type StampAnswerParts, stampAnswers } from "./stamps.ts";
import { type WatchAnswerParts, watchAnswers } from "./watch.ts";

export type KvServiceParts = RouteParts &
  AccessAnswerParts &
  PairAnswerParts &
  ReplicaAnswerParts &
  MemberAnswerParts &
  SnapshotAnswerParts &
  SettingsAnswerParts &
  StampAnswerParts &
  WatchAnswerParts &
  LeaseAnswerParts &
  ServerStatusParts & {
    /** The source of monitoring reports. By default, no metrics are collected. */
    readonly reports?: Reports | undefined;
  };

/** The KV program, version 1, as a member of a cluster serves it. */
export function kvHandlers(parts: KvServiceParts): KvHandlers {
  const { reports = NO_REPORTS } = parts;
  const { watch, watchOnce } = watchAnswers(parts);
  const handlers = routed(
    {
      null: () => {},
      status: () => ({ header: answerHeader(parts), status: serverStatus(parts) }),
      ...pairAnswers(parts),
      ...listAnswers(parts),
      ...historyAnswers(parts),
      ...stampAnswers(parts),
      ...logAnswers(parts),
      ...replicaAnswers(parts),
      ...memberAnswers(parts),
      ...snapshotAnswers(parts),
      ...settingsAnswers(parts),
      ...accessAnswers(parts),
      watch,
      ...leaseAnswers(parts),
      ...lockHolderAnswers(parts),
      clients: () => ({
        header: answerHeader(parts),
        result: { status: KvStatus.KV_OK, ok: reports.clients() },
      }),
      ...reportAnswers(
        () => answerHeader(parts),
        reports,
        () => parts.peers.roundTrips,
      ),
    },
    parts,
  );
  const { clock, machine, health } = parts;
  const turnParts = { clock, machine, health, limitedQueues: new LimitedQueues(parts) };
  return { ...handlers, lockWait: waitForTurn({ lockWait: handlers.lockWait, watch: watchOnce }, turnParts) };
}
