/**
 * The native engine's RPC handlers: the KV program for clients, and the Raft program for other servers
 * (`raft-service.ts`). Start reading at `kvHandlers` below, then `routes.ts`, which sends writes to the log and makes
 * reads linearizable.
 */

import { reportAnswers } from "../../front/reports.ts";
import { KvStatus } from "../../gen/kv.ts";
import { SERIES_LEVEL } from "../../protocol/feature-level.ts";
import type { KvHandlers } from "../../protocol/handlers.ts";
import { refuseSeries } from "../../protocol/series-refusal.ts";
import { accessAnswers } from "./access.ts";
import { answerHeader } from "./answer-header.ts";
import type { HandlerContext } from "./context.ts";
import { historyAnswers } from "./history.ts";
import { withLeaseGuard } from "./lease-guard.ts";
import { leaseAnswers } from "./leases.ts";
import { LimitedQueues } from "./limited-queues.ts";
import { listAnswers } from "./lists.ts";
import { lockHolderAnswers } from "./lock-holders.ts";
import { waitForTurn } from "./lock-turns.ts";
import { memberAnswers } from "./members.ts";
import { pairAnswers } from "./pairs.ts";
import { replicaAnswers } from "./replicas.ts";
import { logAnswers } from "./revision-log.ts";
import { routed } from "./routes.ts";
import { serverStatus } from "./server-status.ts";
import { settingsAnswers } from "./settings.ts";
import { snapshotAnswers } from "./snapshots.ts";
import { stampAnswers } from "./stamps.ts";
import { watchAnswers } from "./watch.ts";

/** The KV program, version 1, as a member of a cluster serves it. */
export function kvHandlers(parts: HandlerContext): KvHandlers {
  const reports = parts.port.monitor;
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
  const turnParts = {
    clock,
    machine,
    health,
    limitedQueues: new LimitedQueues({ ...parts, watcherSlots: parts.port.watcherSlots }),
  };
  const guarded = withLeaseGuard(handlers, parts);
  return {
    ...handlers,
    ...guarded,
    // A server that forwards the call has seen the level, which a new leader may not have applied yet.
    putSeries: (args, context) =>
      machine.featureLevel >= SERIES_LEVEL || context.rightsVersion !== undefined
        ? guarded.putSeries(args, context)
        : refuseSeries(),
    lockWait: waitForTurn({ lockWait: handlers.lockWait, watch: watchOnce }, turnParts),
  };
}
