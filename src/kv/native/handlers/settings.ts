import {
  KV_HISTORY_BYTES,
  KV_HISTORY_CHANGES,
  KV_HISTORY_MS,
  KV_PREFERRED_LEADER,
  KV_QUOTA_BYTES,
  KV_TIME_AND_AUTHOR,
  KvStatus,
} from "../../gen/kv.ts";
import { SETTINGS } from "../../protocol/argument-checks.ts";
import { STAMP_LEVEL } from "../../protocol/feature-level.ts";
import type { KvHandlers } from "../../protocol/handlers.ts";
import { BEGINNING_MS, limitOf } from "../state/limits.ts";
import type { StateMachine } from "../state/state-machine.ts";
import { countChangesAfter } from "../store/change-counts.ts";
import { type AnswerHeaderParts, answerHeader } from "./answer-header.ts";

export interface SettingsAnswerParts extends AnswerHeaderParts {
  readonly machine: StateMachine;
}

/** Returns the handler that lists the cluster's settings, with the current usage of each limit. */
export function settingsAnswers(parts: SettingsAnswerParts): Pick<KvHandlers, "settings"> {
  const { machine } = parts;
  return {
    settings: () => {
      const used = usedOf(machine);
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
        setting: { name: KV_TIME_AND_AUTHOR, limit: Number(machine.featureLevel >= STAMP_LEVEL) },
        isDefault: machine.settings.limitOf(KV_TIME_AND_AUTHOR) === undefined,
        used: 0,
      });
      return { header: answerHeader(parts), result: { status: KvStatus.KV_OK, ok: { settings } } };
    },
  };
}

function usedOf(machine: StateMachine): Readonly<Record<number, number>> {
  const { historyBytes, liveBytes, oldestRevision } = machine.store;
  return {
    [KV_HISTORY_BYTES]: historyBytes,
    [KV_HISTORY_MS]: historyMs(machine),
    // Count the changes after the oldest readable revision, which is 1 if the store was never compacted.
    [KV_HISTORY_CHANGES]: countChangesAfter(machine.store, Math.max(1, oldestRevision)),
    [KV_QUOTA_BYTES]: liveBytes,
  };
}

/** How long ago the oldest revision that can be read was the latest. */
function historyMs({ store, logTimeMs, settings }: StateMachine): number {
  const { oldestRevision, revision } = store;
  if (oldestRevision === revision) return 0;
  if (oldestRevision <= 1) return logTimeMs >= BEGINNING_MS ? logTimeMs - BEGINNING_MS : logTimeMs;
  return logTimeMs - (settings.knownSinceMs ?? logTimeMs);
}
