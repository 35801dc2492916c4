import type { Command } from "commander";
import { matches } from "../../../base/wildcard.ts";
import type { KvListOptions } from "../../../kv/client/arguments/call-options.ts";
import type { KvEntry } from "../../../kv/client/keys/entries.ts";
import { entryJson } from "../../../kv/client/keys/json-views.ts";
import type { KvKeyEntry } from "../../../kv/client/keys/results.ts";
import type { KvClient } from "../../../kv/client/kv-client.ts";
import type { CommandContext } from "../command-context.ts";
import { formatData, jsonData, parseData, parseSeparator } from "../data-text.ts";
import { type ListFormat, printList } from "../output/listing.ts";
import type { Page } from "../output/page-json.ts";
import { leftText } from "../output/pair-views.ts";
import { type Resolved, resolveOptions } from "../time/resolve.ts";
import type { RevisionOrTime } from "../time/time-text.ts";
import type { Lister } from "./ls-excluding.ts";

export interface LsOptions {
  readonly separator?: string;
  readonly withLocks?: boolean;
  readonly withoutLocks?: boolean;
  readonly exclude?: readonly string[];
  readonly long?: boolean;
  readonly recursive?: boolean;
  readonly reverse?: boolean;
  readonly limit?: number;
  readonly revision?: RevisionOrTime;
  readonly serializable?: boolean;
}

export async function ls(
  context: CommandContext,
  text: string | undefined,
  { long = false, exclude, ...given }: LsOptions,
  command: Command,
): Promise<void> {
  const { hex } = context.options;
  const prefix = text === undefined ? undefined : parseData(text, hex);
  const options = await resolveOptions(context, given);
  const kv = context.connect();
  const request = listOptions(prefix, options, hex);
  const star = text?.search(/[*?]/) ?? -1;
  // Keys can contain * and ?, so the text is a pattern only if no key has it as a literal prefix.
  const counted = { ...request, separator: undefined, reverse: undefined, limit: 1 };
  const isPattern = star !== -1 && (await kv.count(counted)) === 0;
  const isRedisPattern = isPattern && command.parent!.args[0] === "keys" && !long;
  const filtered = async <Item extends KvKeyEntry>(list: Lister<Item>): Promise<Lister<Item>> =>
    exclude === undefined ? list : (await import("./ls-excluding.ts")).excluding(kv, exclude, list);
  if (long) {
    const entries = await filtered((asked) => entryPages(kv, asked));
    await printList(context, entries(request), longFormat(hex));
  } else {
    const keys = await filtered((asked) => keyPages(context, kv, asked));
    const pages = isRedisPattern ? matching(keys, text!, star, options) : keys(request);
    await printList(context, pages, keyFormat(hex));
  }
  if (isPattern && !isRedisPattern)
    await context.note("no key has this prefix; to match a pattern with * and ?, use kv_client keys");
}

/** Prints a listing of keys, and returns their number. */
export function printKeys(context: CommandContext, kv: KvClient, request: KvListOptions): Promise<number> {
  return printList(context, keyPages(context, kv, request), keyFormat(context.options.hex));
}

function listOptions(
  prefix: Uint8Array | undefined,
  { separator, recursive = false, ...reading }: Resolved<LsOptions>,
  isHex: boolean,
): KvListOptions {
  const byte = Uint8Array.of(parseSeparator(separator, isHex));
  return { ...reading, ...(prefix !== undefined && { prefix }), ...(!recursive && { separator: byte }) };
}

export function keyFormat(isHex: boolean): ListFormat<KvKeyEntry> {
  return {
    name: "keys",
    titles: ["KEY"],
    cells: ({ key }) => [formatData(key, isHex)],
    json: ({ key, isLevel }) => jsonData(isLevel ? "level" : "key", key, isHex),
    style: ({ isLevel }) => (isLevel ? "blue" : undefined),
  };
}

function longFormat(isHex: boolean): ListFormat<KvEntry> {
  const short = keyFormat(isHex);
  return {
    ...short,
    titles: [">SIZE", ">REVISION", ">CREATED", ">VERSION", ">TTL", "KEY"],
    cells: (entry) => {
      const { size, modRevision, createRevision, keyVersion, isLevel } = entry;
      const facts = [size, modRevision, createRevision, keyVersion, leftText(entry)];
      return [...facts.map((fact) => (isLevel ? "-" : String(fact))), ...short.cells(entry)];
    },
    json: (entry) => ({
      ...entryJson(entry, { values: false, hex: isHex }),
      ...(entry.isLock && { isLock: true }),
    }),
  };
}

async function* entryPages(kv: KvClient, request: KvListOptions): AsyncGenerator<Page<KvEntry>> {
  for await (const { entries, next, revision } of kv.entries(request))
    yield { items: entries, more: next !== undefined, revision };
}

/** Yields the keys that match a pattern, like KEYS in Redis. Reads only keys with the pattern's literal prefix. */
async function* matching(
  list: Lister<KvKeyEntry>,
  pattern: string,
  star: number,
  { limit = Number.POSITIVE_INFINITY, ...options }: Resolved<LsOptions>,
): AsyncGenerator<Page<KvKeyEntry>> {
  const request = listOptions(Buffer.from(pattern.slice(0, star)), { ...options, recursive: true }, false);
  let left = limit;
  for await (const page of list(request)) {
    const found = page.items.filter(({ key }) => matches([...pattern], [...key.toString()]));
    yield { ...page, items: found.slice(0, left), more: page.more || found.length > left };
    left -= found.length;
    if (left <= 0) return;
  }
}

/**
 * Yields pages of keys from one revision. If it is compacted meanwhile, and the user did not ask for that revision,
 * prints a note and continues at a newer one.
 */
export async function* keyPages(
  context: CommandContext,
  kv: KvClient,
  request: KvListOptions,
): AsyncGenerator<Page<KvKeyEntry>> {
  const pages = kv.list({ ...request, acrossCompaction: request.revision === undefined });
  let before: number | undefined;
  for await (const { entries, more, revision } of pages) {
    if (before !== undefined && revision !== before) {
      const gone = `revision ${before} was compacted meanwhile`;
      await context.note(`${gone}: the keys that follow are as of revision ${revision}`);
    }
    before = revision;
    yield { items: entries, more, revision };
  }
}
