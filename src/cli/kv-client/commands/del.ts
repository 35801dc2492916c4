import { keyAfter } from "../../../kv/client/arguments/key-value-bytes.ts";
import type { KvSpanOptions } from "../../../kv/client/keys/transaction.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { CommandContext } from "../command-context.ts";
import { formatData, keyNotFound, parseData } from "../data-text.ts";
import { render } from "../output/output-format.ts";
import { resolveCondition } from "../time/key-version.ts";
import type { RevisionOrTime } from "../time/time-text.ts";
import { withCondition } from "../write-condition.ts";

export interface DelOptions {
  readonly prefix?: string;
  readonly rawPrefix?: true;
  readonly range?: true;
  readonly withLocks?: true;
  readonly withoutLocks?: true;
  readonly dryRun?: true;
  readonly ifRevision?: RevisionOrTime;
}

/** @param words  one key, or the start and the end of a range */
export async function del(
  context: CommandContext,
  words: readonly string[],
  options: DelOptions,
): Promise<void> {
  if (options.rawPrefix && options.prefix === undefined)
    throw new CommandFailure(ExitCode.USAGE, "--raw-prefix needs --prefix");
  if (options.prefix !== undefined || options.range === true) {
    const { hex } = context.options;
    const span = spanOf(words, options, hex);
    if (options.prefix !== undefined && !options.rawPrefix && !hex) {
      const { requireNoSibling } = await import("../bulk/sibling-keys.ts");
      await requireNoSibling(context.connect(), parseData(options.prefix, hex), options.withLocks);
    }
    const { delSpan, showSpan } = await import("./del-range.ts");
    await (options.dryRun ? showSpan : delSpan)(context, span, options);
    return;
  }
  if (options.withoutLocks)
    throw new CommandFailure(ExitCode.USAGE, "--without-locks needs --prefix or --range");
  const [keyText, ...others] = words;
  if (keyText === undefined) throw new CommandFailure(ExitCode.USAGE, "name the key to remove");
  if (others.length > 0)
    throw new CommandFailure(
      ExitCode.USAGE,
      "name one key; to remove all keys from START up to END, write --range START END",
    );
  if (options.dryRun !== true) return delKey(context, keyText, options);
  const start = parseData(keyText, context.options.hex);
  if (start.length === 0) throw new CommandFailure(ExitCode.USAGE, "name the key to remove");
  const { showKeys } = await import("./del-range.ts");
  await showKeys(context, { start, end: keyAfter(start), withLocks: true });
}

async function delKey(context: CommandContext, keyText: string, options: DelOptions): Promise<void> {
  const { hex, output } = context.options;
  const key = Buffer.from(parseData(keyText, hex));
  const kv = context.connect();
  const ifRevision = await resolveCondition(context, key, options.ifRevision);
  const ok = await withCondition(key, hex, ifRevision, (condition) => kv.delete(key, condition));
  if (ok === undefined) {
    if (keyText.endsWith("/")) await context.note("to delete all keys with this prefix, use --prefix");
    throw keyNotFound([key], hex);
  }
  context.io.stdout.reportWrite();
  const text = await render(output, {
    simple: () => "OK\n",
    json: () => ({ status: "OK", ...ok }),
    table: () => ({
      titles: ["KEY", ">REVISION", ">PREVIOUS"],
      rows: [[formatData(key, hex), String(ok.revision), String(ok.prevRevision)]],
    }),
  });
  await context.io.stdout.write(text);
}

/** Parses the key range to delete. Rejects empty bounds, so that an unset shell variable cannot empty the store. */
function spanOf(words: readonly string[], { prefix }: DelOptions, isHex: boolean): KvSpanOptions {
  if (prefix !== undefined) {
    if (words.length > 0) throw new CommandFailure(ExitCode.USAGE, "give either a key or --prefix, not both");
    if (prefix === "")
      throw new CommandFailure(ExitCode.USAGE, "the prefix is empty, and that would remove every key");
    return { prefix: parseData(prefix, isHex) };
  }
  const [start, end, ...others] = words;
  if (start === undefined || end === undefined || others.length > 0)
    throw new CommandFailure(ExitCode.USAGE, "write --range START END: two keys");
  if (start === "" || end === "")
    throw new CommandFailure(
      ExitCode.USAGE,
      start === ""
        ? "the start is empty, and that would remove every key before the end"
        : "the end is empty, and that would remove every key from the start on",
    );
  return { start: parseData(start, isHex), end: parseData(end, isHex) };
}
