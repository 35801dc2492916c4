import type { KvReadOptions } from "../../../kv/client/arguments/call-options.ts";
import { keyAfter } from "../../../kv/client/arguments/key-value-bytes.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { CommandContext } from "../command-context.ts";
import { keyNotFound, parseData } from "../data-text.ts";
import { printList } from "../output/listing.ts";
import { pairFormat } from "../output/pair-views.ts";
import { range } from "./range.ts";

/** Prints several keys or a prefix, all read at one revision. Then fails with a list of the missing keys, if any. */
export async function getSeveral(
  context: CommandContext,
  words: readonly string[],
  isPrefix: boolean,
  reading: KvReadOptions,
): Promise<void> {
  if (isPrefix && words.length > 1)
    throw new CommandFailure(ExitCode.USAGE, `--prefix takes one prefix; got ${words.length}`);
  if (isPrefix) return range(context, undefined, undefined, { ...reading, prefix: words[0]! });
  const { hex } = context.options;
  const keys = words.map((word) => parseData(word, hex));
  const kv = context.connect();
  const { revision } = await kv.range({ ...reading, start: keys[0]!, end: keyAfter(keys[0]!), limit: 1 });
  // Skip the reads if the store is still empty (revision 0), because 0 in a request means the latest revision.
  const pairs =
    revision === 0 ? [] : await Promise.all(keys.map((key) => kv.get(key, { ...reading, revision })));
  const items = pairs.filter((pair) => pair !== undefined);
  await printList(context, [{ items, more: false, revision }], pairFormat(hex));
  const missing = keys.filter((_key, at) => pairs[at] === undefined);
  if (missing.length > 0) throw keyNotFound(missing, hex, reading.revision);
}
