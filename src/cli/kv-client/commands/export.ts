import { stat } from "node:fs/promises";
import { setImmediate } from "node:timers/promises";
import { describeSystemError } from "../../../base/system-error.ts";
import type { KvRangeOptions } from "../../../kv/client/call-options.ts";
import type { KvEntry } from "../../../kv/client/entries.ts";
import { areTooOld } from "../../../kv/client/try-failure.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import { replaceFile } from "../../replace-file.ts";
import type { CommandContext } from "../command-context.ts";
import { parseData } from "../data-text.ts";
import { LeftOut } from "../import-export/left-out.ts";
import { lineOf } from "../import-export/pair-file.ts";
import { TreeWriter } from "../import-export/tree.ts";
import { Progress } from "../output/progress.ts";

export interface ExportOptions {
  readonly prefix?: string;
  readonly dir?: string;
  readonly revision?: number;
  readonly serializable?: boolean;
}

type Exported = Pick<KvEntry, "key" | "value"> & Partial<Pick<KvEntry, "lease">>;

export async function exportPairs(
  context: CommandContext,
  file: string | undefined,
  { prefix: prefixText = "", dir, ...reading }: ExportOptions,
): Promise<void> {
  const { io, options } = context;
  if (dir !== undefined && file !== undefined)
    throw new CommandFailure(ExitCode.USAGE, "give either a file or --dir");
  const prefix = parseData(prefixText, options.hex);
  const leftOut = new LeftOut();
  const done = { keys: 0, revision: 0 };
  const copy = (take: (pairs: readonly Exported[]) => Promise<void> | void): Promise<void> =>
    Progress.of(io.stderr, "keys exported", async (progress) => {
      for await (const { pairs, revision } of readAhead(pagesOf(context, { ...reading, prefix }))) {
        await take(pairs);
        done.keys += pairs.length;
        done.revision = revision;
        if (!io.stdout.isTerminal || (file ?? dir) !== undefined) progress.add(pairs.length);
      }
    });
  const textOf = (pairs: readonly Exported[]): string =>
    pairs.map(({ key, value, lease }) => lineOf(key, value, lease?.ttlMs, options.hex)).join("");
  if (dir !== undefined) {
    try {
      const tree = new TreeWriter(dir, prefix, leftOut);
      await copy((pairs) => {
        for (const { key, value, lease } of pairs)
          if (lease === undefined) tree.add(key, value);
          else leftOut.add("what expires", key);
      });
      done.keys = tree.files;
    } catch (error) {
      if (!(error instanceof Error && "syscall" in error)) throw error;
      throw new CommandFailure(
        ExitCode.OUTPUT_FAILED,
        `${dir} could not be written: ${describeSystemError(error)}`,
      );
    }
  } else if (file === undefined || file === "-") {
    io.stdout.requireReader();
    await copy((pairs) => io.stdout.write(textOf(pairs)));
  } else {
    // Such as /dev/stdout, which must not be replaced.
    if ((await stat(file).catch(() => undefined))?.isFile() === false)
      throw new CommandFailure(
        ExitCode.USAGE,
        `${file} is no ordinary file: use --dir for a directory, and > for the rest`,
      );
    await replaceFile(file, (write) => copy((pairs) => write(Buffer.from(textOf(pairs)))));
  }
  await leftOut.tell(context);
  await context.note(
    `exported ${done.keys} ${done.keys === 1 ? "key" : "keys"} of revision ${done.revision}`,
  );
}

/** Servers of release 0.2.0 and earlier do not tell which keys expire. */
async function* pagesOf(
  context: CommandContext,
  asked: KvRangeOptions,
): AsyncGenerator<{ readonly pairs: readonly Exported[]; readonly revision: number }> {
  const kv = context.connect();
  let hasBegun = false;
  try {
    for await (const { entries, revision } of kv.entries({ ...asked, values: true })) {
      hasBegun = true;
      yield { pairs: entries, revision };
    }
  } catch (error) {
    if (hasBegun || !areTooOld(error)) throw error;
    await context.note(
      "these servers are too old to tell which keys expire: all are exported as if none did",
    );
    yield* kv.pages(asked);
  }
}

/** Lets the server find the next page while this one is written. */
async function* readAhead<Page>(pages: AsyncIterator<Page>): AsyncGenerator<Page> {
  for (let page = await pages.next(); page.done !== true; ) {
    const next = pages.next();
    next.catch(() => {});
    // Calls leave at the end of a turn.
    await setImmediate();
    yield page.value;
    page = await next;
  }
}
