import { asciiEscapes, type TextBuffer } from "../../../base/text-buffer.ts";
import type { KvEntry } from "../../../kv/client/keys/entries.ts";
import { pairJson } from "../../../kv/client/keys/json-views.ts";
import type { KvPair } from "../../../kv/client/keys/results.ts";
import type { KvChangeStamp } from "../../../kv/client/keys/stamps.ts";
import { formatData } from "../data-text.ts";
import { stampCells } from "../time/stamp-views.ts";
import type { ListFormat } from "./listing.ts";
import type { Table } from "./table.ts";

const WIDEST = 60;

/** The time until a key expires, in whole seconds. */
export function leftText({ lease, isExpiryUnknown }: Pick<KvEntry, "lease" | "isExpiryUnknown">): string {
  if (isExpiryUnknown) return "unknown";
  return lease === undefined ? "none" : `${Math.ceil(lease.leftMs / 1_000)}s`;
}

/** Returns the list format that prints one key and its value per line. */
export function pairFormat(isHex: boolean): ListFormat<KvPair> {
  const escapes = asciiEscapes((text) => formatData(Buffer.from(text), false));
  const addCell = (opening: string, data: Buffer, output: TextBuffer): void => {
    if (isHex || !output.addAscii(opening, data, escapes)) output.addText(opening + formatData(data, isHex));
  };
  return {
    name: "pairs",
    titles: ["KEY", "VALUE"],
    cells: ({ key, value }) => [formatData(key, isHex), formatData(value, isHex)],
    addLine({ key, value }, output) {
      addCell("", key, output);
      addCell("\t", value, output);
      output.addText("\n");
    },
    json: (pair) => pairJson(pair, { hex: isHex }),
    table: (pairs) => pairTable(pairs, isHex),
  };
}

/** Pairs as a table; long values are shortened. */
export function pairTable(pairs: readonly KvPair[], isHex: boolean): Table {
  return {
    titles: ["KEY", "VALUE", ">REVISION", ">CREATED", ">VERSION"],
    rows: pairs.map((pair) => [
      formatData(pair.key, isHex),
      shortened(formatData(pair.value, isHex)),
      String(pair.modRevision),
      String(pair.createRevision),
      String(pair.keyVersion),
    ]),
  };
}

function shortened(text: string): string {
  return text.length > WIDEST ? `${text.slice(0, WIDEST - 1)}…` : text;
}

/**
 * Formats the output of `get --metadata`. In a pipe, a key without a lease has exactly five lines, which scripts rely
 * on.
 */
export function metadataText(
  pair: KvEntry,
  hex: boolean,
  isTerminal: boolean,
  stamp: KvChangeStamp | undefined,
): string {
  const [time, author] = stamp?.time === undefined ? [] : stampCells(stamp);
  const { lease } = pair;
  return [
    `key:             ${formatData(pair.key, hex)}`,
    `value:           ${formatData(pair.value, hex)}`,
    `mod revision:    ${pair.modRevision}`,
    `create revision: ${pair.createRevision}`,
    `version:         ${pair.keyVersion}`,
    ...(isTerminal || lease !== undefined ? [`size:            ${pair.value.length}`] : []),
    ...(lease === undefined ? [] : [`expires in:      ${leftText({ lease })}`]),
    ...(isTerminal && pair.isExpiryUnknown ? ["expires in:      unknown"] : []),
    ...(lease?.id === undefined ? [] : [`lease:           ${lease.id}`]),
    ...(time === undefined ? [] : [`changed at:      ${time}`, `changed by:      ${author}`]),
    "",
  ].join("\n");
}
