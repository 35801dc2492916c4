import {
  KV_HISTORY_BYTES,
  KV_HISTORY_CHANGES,
  KV_HISTORY_MS,
  KV_QUOTA_BYTES,
  KV_SETTINGS,
  type KvChangeSettingsArgs,
  type KvConsistency,
  KvStatus,
} from "../gen/kv.ts";
import { ArgumentError } from "./argument-error.ts";
import type { Delivery } from "./delivery.ts";
import { OF_SETTINGS } from "./known-options.ts";
import { NO_SESSION } from "./session-writes.ts";

/** A setting of the cluster, and what the server that answers knows to be used of it. */
export interface KvLimit {
  /** null: there is none. */
  readonly limit: number | null;
  readonly used: number;
  /** Nobody has set it. */
  readonly isDefault: boolean;
}

/** Limits that belong to the cluster, whichever server leads. */
export interface KvSettings {
  /**
   * What earlier values and deleted keys take on a server's disk; with more, the oldest history is compacted.
   */
  readonly historyBytes: KvLimit;
  /**
   * How far back the store can be read, in milliseconds; 300 000 at least. Time without a leader does not
   * count.
   */
  readonly historyMs: KvLimit;
  /** How many revisions back the store can be read. */
  readonly historyChanges: KvLimit;
  /** The room for keys and their values; when it is used up, nothing can be put until some are deleted. */
  readonly quotaBytes: KvLimit;
}

/** Changes of some limits; the others stay as they are. null removes a limit. */
export type KvSettingChanges = { readonly [Name in keyof KvSettings]?: number | null };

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

/** @throws RangeError for a limit that is none */
export function settingsArgs(wanted: KvSettingChanges): KvChangeSettingsArgs {
  OF_SETTINGS.check(wanted);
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
