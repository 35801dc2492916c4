import { sizeText } from "../../../base/size-text.ts";
import { historyReachOf } from "../../../kv/client/admin/settings.ts";
import type { KvClient } from "../../../kv/client/kv-client.ts";
import { KV_SETTINGS, KvConsistency, KvStatus } from "../../../kv/gen/kv.ts";
import { statusText } from "../../../kv/protocol/refusal.ts";
import {
  PREFERRED_LEADERS,
  parseSettings,
  SETTING_NAMES,
  type SettingName,
  TIME_AND_AUTHOR,
} from "../arguments/setting-values.ts";
import type { CommandContext } from "../command-context.ts";
import { ageText } from "../output/age-text.ts";
import { render } from "../output/output-format.ts";
import type { Table } from "../output/table.ts";

/**
 * Changes and prints the cluster's settings.
 * @param words  the changes, each as `name=value`. If there are none, the settings are only printed.
 */
export async function settings(context: CommandContext, words: readonly string[]): Promise<void> {
  const { preferredLeaders, timeAndAuthor, defaulted = [], ...changes } = parseSettings(words);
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
  await context.io.stdout.write(await render(context.options.output, { json, table }));
  // The protocol cannot unset a limit, so `default` stores the default value as an explicit limit.
  for (const name of defaulted)
    await context.note(
      `${name} now has its default value; only a limit that has never been set is marked as "default"`,
    );
  if (words.length === 0) await noteUnknownTimes(context, client);
}

/** Prints what the servers do not know about times. This is a note and not a row, because scripts expect only limits. */
async function noteUnknownTimes({ note }: CommandContext, client: KvClient): Promise<void> {
  if (!(await client.cluster.recordsStamps())) return note(statusText(KvStatus.KV_NO_STAMPS));
  const consistency = KvConsistency.KV_LINEARIZABLE;
  const response = await client.delivery(KV_SETTINGS, {}).carryOut(KV_SETTINGS, { consistency });
  if (historyReachOf(response) === undefined)
    await note(
      "this server measures the history's age only up to the last write, so the history may reach further back",
    );
}

function valueText({ kind }: SettingName, value: number): string {
  if (kind === "size") return sizeText(value);
  return kind === "time" ? ageText(value) : String(value);
}
