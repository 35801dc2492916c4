import { stat } from "node:fs/promises";
import { describeSystemError } from "../../../base/system-error.ts";
import {
  Export,
  type ExportSelection,
  type ExportSource,
  listSource,
  storeSource,
} from "../../../kv/bulk/changes/export.ts";
import { endsInName } from "../../../kv/bulk/checks/separators.ts";
import { isExportFile } from "../../../kv/bulk/files/import-source.ts";
import { TreeWriter } from "../../../kv/bulk/files/tree-writer.ts";
import { Exclusions } from "../../../kv/bulk/reading/exclusions.ts";
import type { KvEntry } from "../../../kv/client/keys/entries.ts";
import type { WrittenFormat } from "../../../kv/formats/config/config-file.ts";
import type { EnvOptions } from "../../../kv/formats/config/env-writer.ts";
import { ExportLines } from "../../../kv/formats/export-lines.ts";
import { expiryOf } from "../../../kv/protocol/model/expiry.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import { isOwnDescriptor, writeOutputFile } from "../../replace-file.ts";
import { entriesOfBackup } from "../backup/backup-entries.ts";
import { backupAt } from "../backup/backup-file.ts";
import { formatInName } from "../bulk/config-names.ts";
import { explain, rejection } from "../bulk/explain.ts";
import { documentText, isDocumentExport } from "../bulk/export-document.ts";
import { keysText, printFindings, requireComplete } from "../bulk/findings-text.ts";
import type { ExcludeOptions } from "../bulk/summary.ts";
import type { CommandContext } from "../command-context.ts";
import { parseData } from "../data-text.ts";
import { Progress } from "../output/progress.ts";
import { resolveOptions } from "../time/resolve.ts";
import type { RevisionOrTime } from "../time/time-text.ts";

export interface ExportOptions extends ExcludeOptions, EnvOptions {
  readonly prefix?: string;
  readonly rawPrefix?: boolean;
  readonly format?: WrittenFormat;
  readonly withExpiring?: boolean;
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
  fileText: string | undefined,
  options: ExportOptions,
): Promise<void> {
  const { stdout } = context.io;
  const { dir, format, prefix = "", plain = false, withoutLocks = false } = options;
  if (dir !== undefined && fileText !== undefined)
    throw new CommandFailure(ExitCode.USAGE, "give either a file or --dir");
  if (options.withExpiring && format === undefined)
    throw new CommandFailure(ExitCode.USAGE, "--with-expiring needs --format");
  if ((options.convention ?? options.reader) !== undefined && format !== "env")
    throw new CommandFailure(ExitCode.USAGE, "--convention and --reader need --format=env");
  // Reject an empty prefix, so that an unset shell variable cannot export the secrets of the whole store.
  if (options.prefix === "") throw rejection("the prefix is empty; to export every key, leave out --prefix");
  const file = fileText === "-" ? undefined : fileText;
  const replacesExport = file !== undefined && (await checkOutputFile(file, options));
  const selection: ExportSelection = {
    prefix: Buffer.from(parseData(prefix, context.options.hex)),
    exclusions: new Exclusions(options.exclude, options.excludeOptional),
    withoutLocks,
  };
  if (format !== undefined && endsInName(selection.prefix))
    throw rejection("with --format, the prefix must end with a separator, such as a slash");
  const keys = new Export(await sourceOf(context, selection, options), selection);
  const output = new ExportOutput(context, keys, plain);
  try {
    await keys.check({
      needsData: replacesExport || options.strict === true,
      hasRawPrefix: context.options.hex || options.rawPrefix === true,
    });
    if (format !== undefined) {
      const text = await output.readDocument(format, options);
      if (file !== undefined) await writeOutputFile(file, (write) => write(Buffer.from(text)));
      else {
        stdout.requireReader();
        await stdout.write(text);
      }
    } else if (dir !== undefined) {
      await output.writeTree(dir);
    } else if (file === undefined) {
      stdout.requireReader();
      await output.writeLines((lines) => stdout.write(lines), stdout.isTerminal);
    } else {
      await writeOutputFile(file, (write) => output.writeLines(write, false));
    }
  } catch (error) {
    await explain(context, error);
  }
  await output.report(file);
}

/** A backup is read and verified as a whole first, so that nothing is exported from a damaged file. */
async function sourceOf(
  context: CommandContext,
  selection: ExportSelection,
  options: ExportOptions,
): Promise<ExportSource> {
  if (options.fromBackup === undefined)
    return storeSource(context.connect(), selection, await resolveOptions(context, options));
  // Use a copy of the patterns, so that a key which was deleted before the backup does not count as a match.
  const excluded = new Exclusions(selection.exclusions.texts);
  const { revision, entries } = await entriesOfBackup(backupAt(context.io, options.fromBackup), {
    prefix: selection.prefix,
    needsValue: (key) => !excluded.has(key),
  });
  return listSource(entries, revision, selection.withoutLocks);
}

/**
 * Returns whether the export would replace an earlier one.
 * @throws CommandFailure USAGE if the path holds or names anything else
 */
async function checkOutputFile(file: string, options: ExportOptions): Promise<boolean> {
  const { format } = options;
  const stats = await stat(file).catch(() => undefined);
  if (file.endsWith("/") || stats?.isFile() === false)
    throw rejection(
      `${file} is not a regular file; use --prefix to select keys, --dir for a directory, or redirect the output with >`,
    );
  if (await isOwnDescriptor(file)) return false;
  if (stats !== undefined && stats.size > 0) {
    const isExport =
      format === undefined ? isExportFile(file) : isDocumentExport(file, stats.size, format, options);
    if (await isExport.catch(() => false)) return true;
    throw rejection(
      `${file} is not a readable export, so it is not replaced; choose another file, or remove it first (if the shell expanded an --exclude pattern to this name, quote the pattern)`,
    );
  }
  const stated = formatInName(file);
  if (stated === undefined || stated === (format ?? "json")) return false;
  throw rejection(
    format === undefined
      ? `an export has one JSON object per line, not the format that ${file} names; use a name that ends in .jsonl, or add --format`
      : `--format=${format} is not the format that ${file} names; change one of them`,
  );
}

/** Writes the keys of an export, and counts them. */
class ExportOutput {
  private readonly context: CommandContext;
  private readonly source: Export;
  private readonly isPlain: boolean;
  private keys = 0;
  private unknown = 0;

  constructor(context: CommandContext, source: Export, isPlain: boolean) {
    this.context = context;
    this.source = source;
    this.isPlain = isPlain;
  }

  async writeLines(write: (lines: Buffer) => Promise<void>, isToTerminal: boolean): Promise<void> {
    const { context } = this;
    const lines = new ExportLines(this.isPlain ? undefined : this.source.range, context.options.hex);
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

  /** Returns the text of a configuration file. Expiring keys are left out by default, because its import would make them permanent. */
  async readDocument(format: WrittenFormat, options: ExportOptions): Promise<string> {
    const { findings } = this.source;
    const included: KvEntry[] = [];
    await this.read(true, async (entries) => {
      for (const entry of entries) {
        if (entry.isLock) findings.add("lock", entry.key);
        else if (expiryOf(entry) === "expiring" && !options.withExpiring)
          findings.add("expiringInDocument", entry.key);
        else included.push(entry);
      }
    });
    this.keys = included.length;
    return documentText(this.source, included, format, options);
  }

  async writeTree(directory: string): Promise<void> {
    try {
      const tree = new TreeWriter(directory, this.source.range, this.source.findings);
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
    const { context } = this;
    const { findings, revision } = this.source;
    await printFindings(context, findings.all);
    const destination = file === undefined ? "" : ` to the file ${file}`;
    await context.note(`exported ${keysText(this.keys)} of revision ${revision}${destination}`);
    requireComplete(findings);
    if (this.unknown > 0) {
      const problem = `the expiry of ${keysText(this.unknown)} is unknown, because older servers did not record it`;
      if (this.isPlain)
        throw new CommandFailure(
          ExitCode.INCOMPLETE,
          `${problem}; --plain had to mark such keys as expiring`,
        );
      await context.note(`${problem}; import needs --assume-permanent for such keys`);
    }
    if (this.keys === 0 && findings.total("skipped") > findings.countOf("excluded"))
      throw new CommandFailure(
        ExitCode.INCOMPLETE,
        "every key was skipped; export to a file instead of a directory",
      );
  }

  private read(showsProgress: boolean, take: (entries: readonly KvEntry[]) => Promise<void>): Promise<void> {
    return Progress.of(this.context.io.stderr, "keys exported", async (progress) => {
      for await (const entries of this.source.pages()) {
        await take(entries);
        if (showsProgress) progress.add(entries.length);
      }
    });
  }
}
