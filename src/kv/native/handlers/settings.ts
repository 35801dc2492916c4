import {
  KV_HISTORY_BYTES,
  KV_HISTORY_CHANGES,
  KV_HISTORY_MS,
  KV_HISTORY_REACH,
  KV_PREFERRED_LEADER,
  KV_QUOTA_BYTES,
  KV_TIME_AND_AUTHOR,
  KvStatus,
} from "../../gen/kv.ts";
import { SETTINGS } from "../../protocol/argument-checks.ts";
import type { KvHandlers } from "../../protocol/handlers.ts";
import { limitOf } from "../state/limits.ts";
import { countChangesAfter } from "../store/change-counts.ts";
import { answerHeader } from "./answer-header.ts";
import type { HandlerContext } from "./context.ts";
import { historyAgeMs, historyReachMs } from "./history-reach.ts";

/** Returns the handler that lists the cluster's settings, with the current usage of each limit. */
export function settingsAnswers(parts: HandlerContext): Pick<KvHandlers, "settings"> {
  const { machine } = parts;
  return {
    settings: () => {
      const used = usedOf(parts);
      const settings = SETTINGS.map((name) => {
        const limit = limitOf(machine, name);
        return {
          setting: { name, limit: Number.isFinite(limit) ? limit : 0 },
          isDefault: machine.settings.limitOf(name) === undefined,
          used: used[name]!,
        };
      });
      for (const server of machine.settings.preferredLeaders)
        settings.push({ setting: { name: KV_PREFERRED_LEADER, limit: server }, isDefault: false, used: 0 });
      settings.push({
        setting: { name: KV_TIME_AND_AUTHOR, limit: Number(machine.recordsStamps) },
        isDefault: machine.settings.limitOf(KV_TIME_AND_AUTHOR) === undefined,
        used: 0,
      });
      const reachMs = historyReachMs(parts);
      if (reachMs !== undefined)
        settings.push({ setting: { name: KV_HISTORY_REACH, limit: 0 }, isDefault: true, used: reachMs });
      return { header: answerHeader(parts), result: { status: KvStatus.KV_OK, ok: { settings } } };
    },
  };
}

function usedOf(parts: HandlerContext): Readonly<Record<number, number>> {
  const { machine } = parts;
  const { historyBytes, liveBytes, oldestRevision } = machine.store;
  return {
    [KV_HISTORY_BYTES]: historyBytes,
    [KV_HISTORY_MS]: historyAgeMs(parts),
    // Count the changes after the oldest readable revision, which is 1 if the store was never compacted.
    [KV_HISTORY_CHANGES]: countChangesAfter(machine.store, Math.max(1, oldestRevision)),
    [KV_QUOTA_BYTES]: liveBytes,
  };
}
