import {
  KV_HISTORY_BYTES,
  KV_HISTORY_CHANGES,
  KV_HISTORY_MS,
  KV_HISTORY_REACH,
  KV_QUOTA_BYTES,
  KV_SETTINGS,
  type KvChangeSettingsArgs,
  type KvConsistency,
  type KvSettingsRes,
  KvStatus,
} from "../../gen/kv.ts";
import type { StoreSizes } from "../../protocol/disk-advice.ts";
import { ArgumentError } from "../arguments/argument-error.ts";
import { type KnownOptions, knownOptions } from "../arguments/known-options.ts";
import type { Delivery } from "../calls/delivery.ts";
import { NO_SESSION } from "../calls/session-writes.ts";

/** A cluster-wide limit, and its current usage on the responding server. */
export interface KvLimit {
  /** The limit, or null if there is no limit. */
  readonly limit: number | null;
  readonly used: number;
  /** True if the limit has never been set explicitly. */
  readonly isDefault: boolean;
}

/** Cluster-wide limits. They are replicated, so they do not depend on which server is the leader. */
export interface KvSettings {
  /**
   * The disk space that old values and deleted keys may use on each server. Above this limit, the oldest
   * history is compacted automatically.
   */
  readonly historyBytes: KvLimit;
  /** How long history is kept, in milliseconds. Minimum: 300,000. Time without a leader does not count. */
  readonly historyMs: KvLimit;
  /** How many revisions of history are kept. */
  readonly historyChanges: KvLimit;
  /** The total size of current keys and values. At this limit, puts are rejected until keys are deleted. */
  readonly quotaBytes: KvLimit;
}

/** New values for limits. An omitted limit is unchanged, and null removes a limit. */
export type KvSettingChanges = { readonly [Name in keyof KvSettings]?: number | null | undefined };

const SETTINGS_OPTIONS: KnownOptions = knownOptions<KvSettingChanges>({
  quotaBytes: "value",
  historyBytes: "value",
  historyMs: "value",
  historyChanges: "value",
});

export const SETTING_NUMBERS: Readonly<Record<keyof KvSettings, number>> = {
  historyBytes: KV_HISTORY_BYTES,
  historyMs: KV_HISTORY_MS,
  historyChanges: KV_HISTORY_CHANGES,
  quotaBytes: KV_QUOTA_BYTES,
};
const NAMES = Object.keys(SETTING_NUMBERS) as (keyof KvSettings)[];

export async function readSettings(delivery: Delivery, consistency: KvConsistency): Promise<KvSettings> {
  const { result } = await delivery.carryOut(KV_SETTINGS, { consistency });
  if (result.status !== KvStatus.KV_OK) throw delivery.refusal(result);
  const found = new Map(result.ok.settings.map((one) => [one.setting.name, one]));
  const limits = NAMES.map((name): [string, KvLimit] => {
    const { setting, used, isDefault } = found.get(SETTING_NUMBERS[name])!;
    return [name, { limit: setting.limit === 0 ? null : setting.limit, used, isDefault }];
  });
  return Object.fromEntries(limits) as unknown as KvSettings;
}

/** Returns how far back in time the store can be read, in milliseconds, or undefined if the server does not report it. */
export function historyReachOf({ result }: KvSettingsRes): number | undefined {
  if (result.status !== KvStatus.KV_OK) return undefined;
  return result.ok.settings.find(({ setting }) => setting.name === KV_HISTORY_REACH)?.used;
}

/** Returns the sizes of the keys and of the history, or undefined if the server does not report them. */
export function storeSizesOf({ result }: KvSettingsRes): StoreSizes | undefined {
  if (result.status !== KvStatus.KV_OK) return undefined;
  const usedOf = (name: number): number | undefined =>
    result.ok.settings.find(({ setting }) => setting.name === name)?.used;
  const liveBytes = usedOf(KV_QUOTA_BYTES);
  const historyBytes = usedOf(KV_HISTORY_BYTES);
  return liveBytes === undefined || historyBytes === undefined ? undefined : { liveBytes, historyBytes };
}

/**
 * Builds the arguments of KV_CHANGE_SETTINGS. Throws a `RangeError` unless each limit is a positive integer or null.
 */
export function settingsArgs(wanted: KvSettingChanges): KvChangeSettingsArgs {
  SETTINGS_OPTIONS.check(wanted);
  const changes = NAMES.filter((name) => wanted[name] !== undefined).map((name) => {
    const limit = wanted[name]!;
    if (limit !== null && !(Number.isSafeInteger(limit) && limit > 0))
      throw new ArgumentError(
        `${name} must be an integer from 1 to 2^53 - 1, or null for no limit; got ${limit}`,
      );
    return { name: SETTING_NUMBERS[name], limit: limit ?? 0 };
  });
  return { session: NO_SESSION, sequence: 0, changes };
}
