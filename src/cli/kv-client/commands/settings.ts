import { sizeText } from "../../../base/size-text.ts";
import { KvStatus } from "../../../kv/gen/kv.ts";
import { statusText } from "../../../kv/protocol/refusal.ts";
import {
  PREFERRED_LEADERS,
  parseSettings,
  SETTING_NAMES,
  type SettingName,
  TIME_AND_AUTHOR,
} from "../arguments/setting-values.ts";
import type { CommandContext } from "../command-context.ts";
import { render } from "../output/output-format.ts";
import type { Table } from "../output/table.ts";

/**
 * Changes and prints the cluster's settings.
 * @param words  the changes, each as `name=value`. If there are none, the settings are only printed.
 */
export async function settings(context: CommandContext, words: readonly string[]): Promise<void> {
  const { preferredLeaders, timeAndAuthor, ...changes } = parseSettings(words);
  const client = context.connect();
  if (preferredLeaders !== undefined) {
    await client.cluster.preferLeaders(preferredLeaders);
    context.io.stdout.reportWrite();
  }
  if (timeAndAuthor) {
    await client.cluster.recordStamps();
    context.io.stdout.reportWrite();
  }
  if (Object.keys(changes).length > 0) {
    await client.changeSettings(changes);
    context.io.stdout.reportWrite();
  }
  const [now, leaders] = await Promise.all([client.settings(), client.cluster.preferredLeaders()]);
  const stampRows = timeAndAuthor ? [[TIME_AND_AUTHOR, "on", "-", ""]] : [];
  const leaderRows = leaders.length === 0 ? [] : [[PREFERRED_LEADERS, leaders.join(), "-", ""]];
  const json = (): unknown => ({
    ...now,
    ...(leaders.length > 0 && { preferredLeaders: leaders }),
    ...(timeAndAuthor && { timeAndAuthor }),
  });
  const table = (): Table => ({
    titles: ["SETTING", ">LIMIT", ">USED", "NOTE"],
    rows: SETTING_NAMES.map((setting) => {
      const { limit, used, isDefault } = now[setting.key];
      const text = limit === null ? "none" : valueText(setting, limit);
      return [setting.name, text, valueText(setting, used), isDefault ? "default" : ""];
    }).concat(leaderRows, stampRows),
  });
  const { output } = context.options;
  await context.io.stdout.write(
    await render(output === "json" ? "json" : "table", { simple: () => "", json, table }),
  );
  // This is a note and not a row, because scripts expect the output to consist of limits.
  if (words.length === 0 && !(await client.cluster.recordsStamps()))
    await context.note(statusText(KvStatus.KV_NO_STAMPS));
}

function valueText({ kind }: SettingName, value: number): string {
  if (kind === "size") return sizeText(value);
  return kind === "time" ? timeText(value) : String(value);
}

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;

/** A time with at most two units, as in `3d 4h`. */
function timeText(ms: number): string {
  const parts = [
    [Math.floor(ms / DAY_MS), "d"],
    [Math.floor((ms % DAY_MS) / HOUR_MS), "h"],
    [Math.floor((ms % HOUR_MS) / MINUTE_MS), "m"],
    [Math.floor((ms % MINUTE_MS) / 1_000), "s"],
  ] as const;
  const first = parts.findIndex(([count]) => count > 0);
  if (first === -1) return "0s";
  const shown = parts.slice(first, first + 2).filter(([count]) => count > 0);
  return shown.map(([count, unit]) => `${count}${unit}`).join(" ");
}
