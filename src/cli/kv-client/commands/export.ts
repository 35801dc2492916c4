import { existsSync } from "node:fs";
import { open, realpath, stat } from "node:fs/promises";
import { closing } from "../../../base/closing.ts";
import { describeSystemError } from "../../../base/system-error.ts";
import type { KvEntry } from "../../../kv/client/keys/entries.ts";
import { ExportLines, type ExportRange } from "../../../kv/formats/export-lines.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import { writeOutputFile } from "../../replace-file.ts";
import { keysText, SkippedKeys } from "../bulk/skipped-keys.ts";
import { readAhead } from "../bulk/streams.ts";
import type { CommandContext } from "../command-context.ts";
import { parseData } from "../data-text.ts";
import { EXCLUDED, type ExcludeOptions, Exclusions, UNMATCHED } from "../import-export/exclusions.ts";
import {
  backupSource,
  type ExportSelection,
  type ExportSource,
  storeSource,
} from "../import-export/export-source.ts";
import { TreeWriter } from "../import-export/tree-writer.ts";
import { Progress } from "../output/progress.ts";
import { resolveOptions } from "../time/resolve.ts";
import type { RevisionOrTime } from "../time/time-text.ts";

export interface ExportOptions extends ExcludeOptions {
  readonly prefix?: string;
  readonly strict?: boolean;
  readonly dir?: string;
  readonly plain?: boolean;
  readonly fromBackup?: string;
  readonly withoutLocks?: boolean;
  readonly revision?: RevisionOrTime;
  readonly serializable?: boolean;
}

export async function exportPairs(
  context: CommandContext,
  file: string | undefined,
  options: ExportOptions,
): Promise<void> {
  const { stdout } = context.io;
  const { dir, fromBackup, prefix = "", plain = false, withoutLocks = false } = options;
  if (dir !== undefined && file !== undefined)
    throw new CommandFailure(ExitCode.USAGE, "give either a file or --dir");
  if (fromBackup !== undefined && file !== undefined) await rejectOverwritingBackup(file, fromBackup);
  const selection: ExportSelection = {
    prefix: Buffer.from(parseData(prefix, context.options.hex)),
    exclusions: new Exclusions(options.exclude, options.excludeOptional),
    withoutLocks,
  };
  const source =
    fromBackup === undefined
      ? storeSource(context, selection, await resolveOptions(context, options))
      : await backupSource(context, selection, fromBackup);
  const run = new Export(context, selection, source, plain);
  if (options.strict) await run.requireMatches();
  if (dir !== undefined) {
    await run.writeTree(dir);
  } else if (file === undefined || file === "-") {
    stdout.requireReader();
    await run.writeLines((text) => stdout.write(text), stdout.isTerminal);
  } else {
    if (file.endsWith("/"))
      await context.note(
        "the argument names the output file; to export the keys with a prefix, use --prefix",
      );
    // The export replaces its output file, so refuse anything but a regular file, such as a device or a pipe.
    if ((await stat(file).catch(() => undefined))?.isFile() === false)
      throw new CommandFailure(
        ExitCode.USAGE,
        `${file} is not a regular file; use --dir for a directory, or redirect the output with >`,
      );
    await rejectExpandedPattern(file, selection.exclusions.texts);
    await writeOutputFile(file, (write) => run.writeLines((text) => write(Buffer.from(text)), false));
  }
  await run.report(file === "-" ? undefined : file);
}

async function rejectOverwritingBackup(file: string, backup: string): Promise<void> {
  const [output, input] = await Promise.all(
    [file, backup].map((path) => realpath(path).catch(() => undefined)),
  );
  if (output !== undefined && output === input)
    throw new CommandFailure(
      ExitCode.USAGE,
      `the export would replace the backup ${backup}; choose another output file`,
    );
}

/**
 * Guards against overwriting an unrelated file. If the shell expands `--exclude *.bak` to two names, the second name
 * becomes the output file.
 */
async function rejectExpandedPattern(file: string, patterns: readonly string[]): Promise<void> {
  const localName = patterns.find((pattern) => existsSync(pattern));
  if (localName === undefined || !(await hasOtherContent(file))) return;
  throw new CommandFailure(
    ExitCode.USAGE,
    `${file} is not an export, and the shell may have expanded an --exclude pattern to ${localName} and ${file}; quote the pattern, or choose another output file`,
  );
}

/** Returns true if the file is readable, and is neither empty nor an export. */
async function hasOtherContent(path: string): Promise<boolean> {
  await using file = await open(path).then(closing, () => undefined);
  if (file === undefined) return false;
  const { buffer, bytesRead } = await file.read();
  return bytesRead > 0 && !buffer.includes('{"key');
}

class Export {
  private readonly exclusions: Exclusions;
  private readonly context: CommandContext;
  private readonly pages: ExportSource;
  private readonly isPlain: boolean;
  private readonly range: ExportRange;
  private readonly skipped = new SkippedKeys();
  private keys = 0;
  private unknown = 0;
  private revision = 0;

  constructor(
    context: CommandContext,
    { prefix, exclusions }: ExportSelection,
    pages: ExportSource,
    isPlain: boolean,
  ) {
    this.context = context;
    this.pages = pages;
    this.isPlain = isPlain;
    this.exclusions = exclusions;
    this.range = { prefix, exclude: exclusions.texts };
  }

  /** @throws CommandFailure USAGE if an `--exclude` pattern matches no key, or if no key would be exported */
  async requireMatches(): Promise<void> {
    await this.tryExclusions();
    if (this.exclusions.hasUnmatched)
      throw new CommandFailure(ExitCode.USAGE, `nothing written: ${UNMATCHED}`);
    for await (const { entries } of this.pages({ values: false }))
      if (entries.some(({ key }) => !this.exclusions.has(key))) return;
    throw new CommandFailure(
      ExitCode.USAGE,
      "nothing written: --strict does not allow an empty export; check --prefix and --exclude",
    );
  }

  async writeLines(write: (text: string) => Promise<void>, isToTerminal: boolean): Promise<void> {
    const { context } = this;
    const lines = new ExportLines(this.isPlain ? undefined : this.range, context.options.hex);
    await this.read(!isToTerminal, (entries) => {
      this.keys += entries.length;
      this.unknown += entries.filter(({ isExpiryUnknown }) => isExpiryUnknown).length;
      return write(lines.add(entries));
    });
    await write(lines.end());
    // Warn about filtering the export with grep, which can also match the metadata on its first and last lines.
    // `import` cannot always detect that mistake.
    if (!this.isPlain && !isToTerminal && this.keys > 0)
      await context.note(
        "the first and last lines also record what was exported, so that import can detect an incomplete file; if you will filter the lines, as with grep, use --plain",
      );
  }

  async writeTree(directory: string): Promise<void> {
    try {
      const tree = new TreeWriter(directory, this.range, this.skipped);
      await this.read(true, async (entries) => {
        for (const entry of entries) tree.add(entry);
      });
      tree.finish();
      this.keys = tree.files + tree.folders;
      if (tree.folders > 0)
        await this.context.note(
          `directories represent ${keysText(tree.folders)} with a final slash and no value; import does not recreate such keys`,
        );
    } catch (error) {
      if (!(error instanceof Error && "syscall" in error)) throw error;
      throw new CommandFailure(
        ExitCode.OUTPUT_FAILED,
        `${directory} could not be written: ${describeSystemError(error)}`,
      );
    }
  }

  async report(file: string | undefined): Promise<void> {
    const { context, skipped } = this;
    await skipped.print(context);
    const destination = file === undefined ? "" : ` to the file ${file}`;
    await context.note(`exported ${keysText(this.keys)} of revision ${this.revision}${destination}`);
    skipped.requireComplete();
    if (this.unknown > 0) {
      const problem = `the expiry of ${keysText(this.unknown)} is unknown, because older servers did not record it`;
      if (this.isPlain)
        throw new CommandFailure(
          ExitCode.INCOMPLETE,
          `${problem}; --plain had to mark such keys as expiring`,
        );
      await context.note(`${problem}; import skips such keys without --assume-permanent`);
    }
    if (this.keys === 0 && skipped.count > skipped.countOf(EXCLUDED))
      throw new CommandFailure(
        ExitCode.INCOMPLETE,
        "every key was skipped; export to a file instead of a directory",
      );
  }

  private async read(
    showsProgress: boolean,
    take: (entries: readonly KvEntry[]) => Promise<void>,
  ): Promise<void> {
    const { exclusions } = this;
    await this.tryExclusions();
    return Progress.of(this.context.io.stderr, "keys exported", async (progress) => {
      for await (const page of readAhead(this.pages({ values: true }))) {
        const included: KvEntry[] = [];
        for (const entry of page.entries) {
          if (exclusions.has(entry.key)) this.skipped.add(EXCLUDED, entry.key);
          else included.push(entry);
        }
        await take(included);
        this.revision = page.revision;
        if (showsProgress) progress.add(included.length);
      }
    });
  }

  /** Warns of the patterns that match no key. */
  private async tryExclusions(): Promise<void> {
    await this.exclusions.tryOn(this.pages({ values: false }));
    await this.exclusions.warnOfUnmatched(this.context);
  }
}
