import {
  KV_HISTORY_BYTES,
  KV_HISTORY_CHANGES,
  KV_HISTORY_MS,
  KV_LOG_COMPLETE,
  KV_LOG_LOCKS,
  KV_LOG_VALUES,
  KV_MAY_ADMINISTER,
  KV_MAY_READ,
  KV_MAY_WRITE,
  KV_ONLY_LOCKS,
  KV_PREFERRED_LEADER,
  KV_PREFERRED_LEADERS_MAX,
  KV_QUOTA_BYTES,
  KV_SESSION_MIN_MS,
  KV_TIME_AND_AUTHOR,
  KV_VALUE_MAX,
  KV_WATCH_NO_DELETES,
  KV_WATCH_NO_LOCKS,
  KV_WATCH_NO_PUTS,
  KV_WATCH_NO_VALUES,
  KV_WATCH_PREVIOUS,
  KV_WITHOUT_LOCKS,
  type KvChangeAccessArgs,
  type KvChangeSettingsArgs,
  type KvEntriesArgs,
  type KvLogArgs,
  type KvPutArgs,
  type KvPutSeriesArgs,
  KvStatus,
  type KvWatchArgs,
} from "../gen/kv.ts";
import { ENTRY_FLAGS, type KvLimits, type Problem } from "./arguments.ts";
import { refusal } from "./refusal.ts";
import { isUriUsers, URI_USERS } from "./uri-users.ts";

/* The checks for the `problem` column of `procedures.ts`. Each returns undefined if the arguments are valid. */

export const emptyKey = ({ key }: { readonly key: Uint8Array }): Problem | undefined =>
  key.length === 0 ? refusal(KvStatus.KV_INVALID, "a key must not be empty") : undefined;

export function unfitPair(
  args: Pick<KvPutArgs, "key" | "value">,
  { valueBytes }: KvLimits,
): Problem | undefined {
  const { length } = args.value;
  if (length <= valueBytes || args.key.length === 0) return emptyKey(args);
  return refusal(KvStatus.KV_TOO_LARGE, `the value has ${length} bytes; the limit is ${valueBytes}`);
}

export function unfitSeries({ key, values }: KvPutSeriesArgs, limits: KvLimits): Problem | undefined {
  if (values.length === 0) return refusal(KvStatus.KV_INVALID, "a series must have at least one value");
  let bytes = 0;
  for (const value of values) {
    const problem = unfitPair({ key, value }, limits);
    if (problem !== undefined) return problem;
    bytes += key.length + value.length;
  }
  if (bytes <= KV_VALUE_MAX) return undefined;
  return refusal(KvStatus.KV_TOO_LARGE, `the series has ${bytes} bytes; the limit is ${KV_VALUE_MAX}`);
}

/** All settings, in display order. */
export const SETTINGS: readonly number[] = [
  KV_HISTORY_BYTES,
  KV_HISTORY_MS,
  KV_HISTORY_CHANGES,
  KV_QUOTA_BYTES,
];

export function unfitSetting({ changes }: KvChangeSettingsArgs): Problem | undefined {
  if (changes.filter(({ name }) => name === KV_PREFERRED_LEADER).length > KV_PREFERRED_LEADERS_MAX)
    return refusal(
      KvStatus.KV_INVALID,
      `at most ${KV_PREFERRED_LEADERS_MAX} servers can be preferred leaders`,
    );
  for (const { name, limit } of changes) {
    if (name === KV_TIME_AND_AUTHOR && limit !== 1)
      return refusal(KvStatus.KV_INVALID, "recording the time and author of changes can only be turned on");
    if (!SETTINGS.includes(name) && name !== KV_PREFERRED_LEADER && name !== KV_TIME_AND_AUTHOR)
      return refusal(KvStatus.KV_INVALID, `unknown setting ${name}`);
    if (name === KV_HISTORY_MS && limit > 0 && limit < KV_SESSION_MIN_MS)
      return refusal(KvStatus.KV_INVALID, "the history retention time must be at least 5 minutes");
  }
  return undefined;
}

const MAY = KV_MAY_READ | KV_MAY_WRITE | KV_MAY_ADMINISTER;

export function unfitRights({ granted, revoked }: KvChangeAccessArgs): Problem | undefined {
  for (const { who, denied, may, start, end } of [...granted, ...revoked]) {
    const invalid = (message: string): Problem => refusal(KvStatus.KV_INVALID, message);
    const isCertificate = /^cert:(0|[1-9A-F][0-9A-F]*)$/.test(who) && denied && may === MAY;
    const isSetting =
      isUriUsers({ who }) && !denied && may === URI_USERS.may && start.length + end.length === 0;
    if (!/^(user|group):./s.test(who) && !isCertificate && !isSetting)
      return invalid(`expected user:NAME or group:NAME; got "${who}"`);
    if (may === 0 || (may & ~MAY) !== 0) return invalid("unknown permission");
    if ((may & KV_MAY_ADMINISTER) !== 0 && start.length + end.length > 0)
      return invalid(
        "the admin permission applies to the whole cluster and cannot be limited to a key range",
      );
  }
  // A stored rule with a star can still be removed.
  const starred = granted.find(({ who }) => who.includes("*"));
  return starred && refusal(KvStatus.KV_INVALID, starInNameText(starred.who));
}

export function starInNameText(who: string): string {
  return `* is not a wildcard in ${who}; name each user in full, or give them a group and use group:NAME`;
}

const WATCH_FLAGS =
  KV_WATCH_NO_PUTS | KV_WATCH_NO_DELETES | KV_WATCH_NO_VALUES | KV_WATCH_PREVIOUS | KV_WATCH_NO_LOCKS;

export function unfitWatch({ spans, flags }: KvWatchArgs): Problem | undefined {
  if (spans.length === 0) return refusal(KvStatus.KV_INVALID, "a watch needs at least one key range");
  return unknownFlags(flags & ~WATCH_FLAGS);
}

export function unfitLog({ spans, flags }: KvLogArgs): Problem | undefined {
  if (spans.length === 0) return refusal(KvStatus.KV_INVALID, "a log needs at least one key range");
  return unknownFlags(flags & ~(KV_LOG_VALUES | KV_LOG_LOCKS | KV_LOG_COMPLETE));
}

export function unfitEntries(args: KvEntriesArgs): Problem | undefined {
  const { flags } = args;
  if (flags & KV_WITHOUT_LOCKS && flags & KV_ONLY_LOCKS)
    return refusal(KvStatus.KV_INVALID, "KV_ONLY_LOCKS cannot be combined with KV_WITHOUT_LOCKS");
  return unknownFlags(flags & ~ENTRY_FLAGS) ?? unfitList(args);
}

function unknownFlags(flags: number): Problem | undefined {
  if (flags === 0) return undefined;
  return refusal(
    KvStatus.KV_INVALID,
    "this server does not support all of these flags; it may need an upgrade",
  );
}

export function unfitList({ separator }: { readonly separator: number }): Problem | undefined {
  return separator <= 0xff
    ? undefined
    : refusal(KvStatus.KV_INVALID, "the separator must be one byte (0 to 255)");
}
