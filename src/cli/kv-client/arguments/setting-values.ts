import { parseDuration } from "../../../base/duration.ts";
import { type KvSettings, SETTING_NUMBERS } from "../../../kv/client/admin/settings.ts";
import { DEFAULT_LIMITS } from "../../../kv/protocol/model/default-limits.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";

type Kind = "size" | "time" | "number";

/** Maps a cluster setting's command-line name to its field in `KvSettings` and its kind of value. */
export interface SettingName {
  readonly name: string;
  readonly key: keyof KvSettings;
  readonly kind: Kind;
}

export const SETTING_NAMES: readonly SettingName[] = [
  { name: "history-size", key: "historyBytes", kind: "size" },
  { name: "history-age", key: "historyMs", kind: "time" },
  { name: "history-changes", key: "historyChanges", kind: "number" },
  { name: "quota", key: "quotaBytes", kind: "size" },
];

export const PREFERRED_LEADERS = "preferred-leaders";
export const TIME_AND_AUTHOR = "time-and-author";

export interface ParsedSettings extends Partial<Record<keyof KvSettings, number | null>> {
  preferredLeaders?: number[];
  timeAndAuthor?: true;
  /** The names of the limits whose value was given as `default`. */
  defaulted?: string[];
}

const UNITS: Readonly<Record<"size" | "number", Readonly<Record<string, number>>>> = {
  size: {
    b: 1,
    kb: 1e3,
    mb: 1e6,
    gb: 1e9,
    tb: 1e12,
    kib: 2 ** 10,
    mib: 2 ** 20,
    gib: 2 ** 30,
    tib: 2 ** 40,
  },
  number: { "": 1 },
};

/** The expected syntax of each kind of value, for error messages. */
const FORMS: Readonly<Record<Kind, string>> = {
  size: "a size with its unit, such as 500MB or 8GiB",
  time: "a time with its unit, such as 90m (minutes), 24h or 7d",
  number: "a whole number, such as 1000000",
};

/**
 * Parses settings such as `quota=8GiB history-age=24h`, ignoring extra spaces, and case except in the `m` of a time.
 * @throws CommandFailure that names the mistake and the correct syntax
 */
export function parseSettings(words: readonly string[]): ParsedSettings {
  const changes: ParsedSettings = {};
  for (const pair of pairsIn(words.join(" "))) {
    const [name = "", value] = pair.split(/=(.*)/);
    const plainName = name.toLowerCase().replaceAll("_", "-");
    if (plainName === PREFERRED_LEADERS) {
      if (changes.preferredLeaders !== undefined) throw usage(`${PREFERRED_LEADERS} is given twice`);
      changes.preferredLeaders = serverIdsOf(value ?? "");
      continue;
    }
    if (plainName === TIME_AND_AUTHOR) {
      if (value?.toLowerCase() !== "on")
        throw usage(`${pair}: write ${TIME_AND_AUTHOR}=on; it cannot be turned off`);
      changes.timeAndAuthor = true;
      continue;
    }
    const found = SETTING_NAMES.find((one) => one.name === plainName);
    if (found === undefined) throw usage(`there is no setting "${name}"; ${NAMES_TEXT}`);
    if (value === undefined) throw usage(`write a value after ${found.name}, as in ${found.name}=none`);
    if (found.key in changes) throw usage(`${found.name} is given twice`);
    changes[found.key] = limitOf(found, value);
    if (isDefaultWord(value)) changes.defaulted = [...(changes.defaulted ?? []), found.name];
  }
  return changes;
}

/** Splits text into `name=value` pairs. A word without = belongs to the value before it, as in `quota = 8 GiB`. */
function pairsIn(text: string): string[] {
  const pairs: string[] = [];
  for (const word of text
    .replace(/\s*=\s*/g, "=")
    .trim()
    .split(/\s+/)) {
    if (word === "") continue;
    if (word.includes("=") || pairs.length === 0) pairs.push(word);
    else pairs.push(`${pairs.pop()} ${word}`);
  }
  return pairs;
}

const NAMES_TEXT = `the settings are ${SETTING_NAMES.map(({ name }) => name).join(", ")}, ${PREFERRED_LEADERS}, ${TIME_AND_AUTHOR}`;

function isDefaultWord(text: string): boolean {
  return text.toLowerCase() === "default";
}

function limitOf({ name, key, kind }: SettingName, text: string): number | null {
  if (text.toLowerCase() === "none") return null;
  if (isDefaultWord(text)) return DEFAULT_LIMITS.get(SETTING_NUMBERS[key]) ?? null;
  const limit = kind === "time" ? (parseDuration(text) ?? Number.NaN) : amountOf(text, UNITS[kind]);
  const isRight = limit <= Number.MAX_SAFE_INTEGER && (kind !== "number" || Number.isInteger(limit));
  if (isRight && Math.floor(limit) > 0) return Math.floor(limit);
  throw usage(`${name}=${text}: write ${FORMS[kind]}, or none for no limit`);
}

function amountOf(text: string, units: Readonly<Record<string, number>>): number {
  const [, digits, unit = ""] = /^(\d+(?:\.\d+)?)\s*([a-z]*)$/i.exec(text) ?? [];
  return Number(digits) * (units[unit.toLowerCase()] ?? Number.NaN);
}

function serverIdsOf(text: string): number[] {
  if (/^(none|default)$/i.test(text)) return [];
  const ids = text.split(/[ ,]+/);
  if (ids.every((id) => /^\d{1,10}$/.test(id))) return ids.map(Number);
  throw usage(`${PREFERRED_LEADERS}=${text}: write the ids of servers, such as 1,2, or none`);
}

function usage(problem: string): CommandFailure {
  return new CommandFailure(ExitCode.USAGE, problem);
}
