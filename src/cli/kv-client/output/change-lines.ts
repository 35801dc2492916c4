import { changeJson } from "../../../kv/client/keys/json-views.ts";
import type { KvChange } from "../../../kv/client/watches/watch.ts";
import type { GlobalOptions } from "../command-context.ts";
import { formatData } from "../data-text.ts";

export function changeLines(changes: readonly KvChange[], options: GlobalOptions): string {
  return changes.map((change) => lineOf(change, options)).join("");
}

/**
 * Formats a change as one line. A watch has no end at which a table could be drawn, so `--output table` prints lines,
 * too.
 */
function lineOf(change: KvChange, { hex, output }: GlobalOptions): string {
  const { kind, key, value, modRevision } = change;
  if (output === "json") return `${JSON.stringify(changeJson(change, { hex }))}\n`;
  const cells = [
    kind,
    modRevision,
    formatData(key, hex),
    ...(kind === "delete" ? [] : [formatData(value, hex)]),
  ];
  return `${cells.join("\t")}\n`;
}
