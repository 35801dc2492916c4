import type { KvVersion } from "../../../kv/client/keys/entries.ts";
import { changeJson, stampJson } from "../../../kv/client/keys/json-views.ts";
import type { KvChangeStamp } from "../../../kv/client/keys/stamps.ts";
import type { CommandContext } from "../command-context.ts";
import { formatData, keyNotFound, parseData } from "../data-text.ts";
import { printList } from "../output/listing.ts";
import type { Page } from "../output/page-json.ts";
import { readVersion } from "../time/key-version.ts";
import { stampCells } from "../time/stamp-views.ts";
import type { RevisionOrTime } from "../time/time-text.ts";

export interface HistoryOptions {
  readonly long?: boolean;
  readonly limit?: number;
  readonly revision?: RevisionOrTime;
  readonly serializable?: boolean;
}

type StampedVersion = KvVersion & { readonly stamp: KvChangeStamp | undefined };

export async function history(
  context: CommandContext,
  keyText: string,
  { long = false, limit, revision: given, serializable }: HistoryOptions,
): Promise<void> {
  const { hex, output } = context.options;
  const key = parseData(keyText, hex);
  const revision = given === undefined ? undefined : await startOf(context, key, given, serializable);
  // Scripts rely on the three columns that a pipe gets by default.
  const showsStamps = long || output === "json" || context.io.stdout.isTerminal;
  const kv = context.connect();
  let isCutOff = false;
  async function* pages(): AsyncGenerator<Page<StampedVersion>> {
    for await (const page of kv.history(key, { revision, limit, serializable })) {
      ({ isCutOff } = page);
      const stamps = showsStamps ? await kv.stamps(page.changes, { serializable }) : [];
      yield {
        items: page.changes.map((change, at) => ({ ...change, stamp: stamps[at] })),
        more: page.next !== undefined,
        // Released scripts get 0 for an empty list. `cutOff` tells them whether older versions may be missing.
        revision: page.changes[0]?.modRevision ?? 0,
        isCutOff,
      };
    }
  }
  const count = await printList(context, pages(), {
    name: "changes",
    titles: [">REVISION", ...(showsStamps ? ["TIME", "AUTHOR"] : []), "CHANGE", "VALUE"],
    cells: ({ modRevision, stamp, kind, value }) => [
      String(modRevision),
      ...(stamp === undefined ? [] : stampCells(stamp)),
      kind,
      formatData(value, hex),
    ],
    json: (change) => ({ ...changeJson(change, { hex }), ...stampJson(change.stamp!) }),
    style: ({ kind }) => (kind === "delete" ? "red" : undefined),
  });
  if (isCutOff)
    await context.note("older changes, if there were any, were compacted or are too far back to search");
  if (count === 0) throw keyNotFound([key], hex, revision);
}

/** Returns the revision at which the history starts. See `readVersion`. */
function startOf(
  context: CommandContext,
  key: Uint8Array,
  given: RevisionOrTime,
  serializable: boolean | undefined,
): Promise<number | undefined> {
  return readVersion(context, key, { revision: given, serializable }, async (revision) => {
    await context.connect().history(key, { revision, limit: 1, serializable }).next();
    return revision;
  });
}
