import { changeJson, logEntryJson } from "../../../kv/client/keys/json-views.ts";
import type { KvLogChange, KvLogEntry, KvLogOptions } from "../../../kv/client/keys/revision-log.ts";
import type { KvClient } from "../../../kv/client/kv-client.ts";
import { isMarksKey } from "../../../kv/document/marks.ts";
import { KV_USER_MAX } from "../../../kv/gen/kv.ts";
import { fitUri } from "../../../kv/protocol/long-uris.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { CommandContext } from "../command-context.ts";
import { formatData, parseData } from "../data-text.ts";
import { ChangedMarks } from "../output/changed-marks.ts";
import { printList } from "../output/listing.ts";
import { type Page, pageJson } from "../output/page-json.ts";
import { paint } from "../output/paint.ts";
import { type Difference, unifiedDiff } from "../output/unified-diff.ts";
import { describeTime, type ReadingAt, resolveLogEnd, resolveRevision } from "../time/resolve.ts";
import { stampCells } from "../time/stamp-views.ts";
import type { GivenTime, RevisionOrTime } from "../time/time-text.ts";

export interface LogOptions {
  readonly prefix?: string;
  readonly since?: RevisionOrTime;
  readonly until?: RevisionOrTime;
  readonly user?: string;
  readonly patch?: boolean;
  readonly limit?: number;
  readonly withLocks?: boolean;
  readonly serializable?: boolean;
}

type Pages = AsyncIterable<Page<KvLogEntry>>;

/** The default number of revisions on a terminal. A pipe gets all, so that a script misses none. */
const TERMINAL_LIMIT = 100;

export async function log(
  context: CommandContext,
  keyText: string | undefined,
  options: LogOptions,
): Promise<void> {
  const { io, note } = context;
  const { output } = context.options;
  const request = await requestOf(context, keyText, options);
  const kv = context.connect();
  let next: number | undefined;
  let isCutOff = false;
  let count = 0;
  async function* pages(): Pages {
    for await (const page of kv.log(request)) {
      ({ next, isCutOff } = page);
      count += page.entries.length;
      const items = options.patch ? await withPreviousValues(kv, page.entries, options) : page.entries;
      yield { items, more: next !== undefined, revision: items[0]?.revision ?? null, isCutOff };
    }
  }
  if (output === "json") await printJson(context, pages(), options.patch === true);
  else if (options.patch) await printPatches(context, pages(), options);
  else await printChanges(context, pages());
  if (io.stdout.isClosed) return;
  if (next !== undefined) await note(`to see older changes, add --until ${next}`);
  else if (isCutOff)
    await note("older changes, if there were any, were compacted or have no time and author");
  else if (count === 0 && keyText === undefined && io.stdout.isTerminal) await note("no changes match");
  if (count === 0 && keyText !== undefined)
    await note("no changes match this key; for the keys that start with it, use --prefix");
}

async function requestOf(
  context: CommandContext,
  keyText: string | undefined,
  { prefix, since, until, user, patch, limit, withLocks, serializable }: LogOptions,
): Promise<KvLogOptions> {
  const { hex, output } = context.options;
  const usage = (problem: string): CommandFailure => new CommandFailure(ExitCode.USAGE, problem);
  if (keyText !== undefined && prefix !== undefined) throw usage("give either KEY or --prefix, not both");
  if (patch && output === "table") throw usage("--patch cannot be shown as a table");
  if (isAfter(since, until)) throw usage("--since is later than --until");
  if (typeof since === "object") await noteStart(context, since, { serializable });
  else if (since !== undefined && since > 1) await requireRevision(context, since - 1, { serializable });
  return {
    ...(keyText !== undefined && { key: parseData(keyText, hex) }),
    ...(prefix !== undefined && { prefix: parseData(prefix, hex) }),
    ...(typeof since === "object" && { since: since.startMs }),
    ...(typeof since === "number" && { after: Math.max(0, since - 1) }),
    ...(until !== undefined && (await resolveLogEnd(context, until, { serializable }))),
    limit: limit ?? (context.io.stdout.isTerminal && output !== "json" ? TERMINAL_LIMIT : undefined),
    values: patch,
    user: user && fitUri(user, KV_USER_MAX),
    withLocks,
    serializable,
  };
}

function isAfter(a: RevisionOrTime | undefined, b: RevisionOrTime | undefined): boolean {
  if (typeof a === "object" && typeof b === "object") return a.startMs > b.endMs;
  return typeof a === "number" && typeof b === "number" && a > b;
}

/** Prints what `--since` resolves to. A time outside the history is no error, because all later changes still match. */
async function noteStart(context: CommandContext, since: GivenTime, reading: ReadingAt): Promise<void> {
  try {
    await resolveRevision(context, since, reading);
  } catch (error) {
    if (!(error instanceof CommandFailure && error.status === "COMPACTED")) throw error;
    // The store may be younger than that time. If changes are missing, the end of the log reports it.
    await context.note(describeTime(since));
  }
}

/** Rejects a revision that does not exist yet. A compacted revision passes, and no changes are read. */
async function requireRevision(
  context: CommandContext,
  revision: number,
  { serializable }: ReadingAt,
): Promise<void> {
  await context.connect().log({ revision, after: revision, serializable }).next();
}

/** Reads the old values that did not fit into the log's response. */
async function withPreviousValues(
  kv: KvClient,
  entries: readonly KvLogEntry[],
  { serializable }: LogOptions,
): Promise<KvLogEntry[]> {
  const completed: KvLogEntry[] = [];
  for (const entry of entries) {
    const changes: KvLogChange[] = [];
    for (const change of entry.changes) {
      const isKnown = change.previous !== undefined || change.keyVersion === 1;
      const reading = { revision: entry.revision - 1, serializable };
      changes.push(isKnown ? change : { ...change, previous: await kv.get(change.key, reading) });
    }
    completed.push({ ...entry, changes });
  }
  return completed;
}

async function printJson(context: CommandContext, pages: Pages, values: boolean): Promise<void> {
  const { hex } = context.options;
  for await (const piece of pageJson("entries", pages, (entry) => logEntryJson(entry, { hex, values }))) {
    await context.io.stdout.write(piece);
    if (context.io.stdout.isClosed) return;
  }
}

/** Leaves out the keys of marks, unless the revision changed nothing else. */
function shownChanges({ changes }: KvLogEntry): readonly KvLogChange[] {
  const ofValues = changes.filter(({ key }) => !isMarksKey(key));
  return ofValues.length > 0 ? ofValues : changes;
}

function differenceOf(change: KvLogChange): Difference {
  return { key: change.key, before: change.previous, after: change.kind === "put" ? change : undefined };
}

/** Prints a line for each change. A terminal shows the revision, time and author only on a revision's first line. */
async function printChanges(context: CommandContext, pages: Pages): Promise<void> {
  const { io, options } = context;
  type Row = readonly [entry: KvLogEntry, change: KvLogChange, isFirst: boolean];
  async function* rows(): AsyncGenerator<Page<Row>> {
    for await (const page of pages)
      yield {
        ...page,
        items: page.items.flatMap((entry) =>
          shownChanges(entry).map((change, at): Row => [entry, change, at === 0]),
        ),
      };
  }
  await printList(context, rows(), {
    name: "changes",
    titles: [">REVISION", "TIME", "AUTHOR", "CHANGE", "KEY"],
    cells: ([entry, change, isFirst]) => {
      const isRepeated = io.stdout.isTerminal && !isFirst;
      const heading = isRepeated ? ["", "", ""] : [String(entry.revision), ...stampCells(entry)];
      return [...heading, change.kind, formatData(change.key, options.hex)];
    },
    json: ([, change]) => changeJson(change),
    style: ([, { kind }]) => (kind === "delete" ? "red" : undefined),
  });
}

/** Marks each side of a revision's change whose value had a lease. */
async function withLeases(
  kv: KvClient,
  { key, before, after }: Difference,
  revision: number,
  serializable: boolean | undefined,
): Promise<Difference> {
  const marked = async (side: Difference["before"], at: number): Promise<Difference["before"]> =>
    side && { ...side, hasLease: (await kv.entry(key, { revision: at, serializable }))?.lease !== undefined };
  const [old, now] = await Promise.all([marked(before, revision - 1), marked(after, revision)]);
  return { key, before: old, after: now };
}

async function printPatches(
  context: CommandContext,
  pages: Pages,
  { serializable }: LogOptions,
): Promise<void> {
  const { stdout } = context.io;
  let separator = "";
  for await (const { items } of pages) {
    for (const entry of items) {
      const heading = [`revision ${entry.revision}`, ...stampCells(entry)].join("\t");
      await stdout.write(`${separator}${paint(stdout, "yellow", heading)}\n`);
      separator = "\n";
      const marks = new ChangedMarks();
      for (const change of entry.changes) marks.take(differenceOf(change));
      for (const change of shownChanges(entry)) {
        const plain = marks.describe(differenceOf(change));
        // Scripts rely on the labels that a pipe gets.
        const shown = stdout.isTerminal
          ? await withLeases(context.connect(), plain, entry.revision, serializable)
          : plain;
        await stdout.write(unifiedDiff(stdout, shown, context.options.hex));
      }
    }
    if (stdout.isClosed) return;
  }
}
