/** The parts of `export --format`, which writes the keys under a prefix as one configuration file. */
import { readFile } from "node:fs/promises";
import type { Export } from "../../../kv/bulk/changes/export.ts";
import type { KvEntry } from "../../../kv/client/keys/entries.ts";
import { documentOf, unquotedKeys } from "../../../kv/document/document.ts";
import { DocumentError } from "../../../kv/document/document-error.ts";
import type { WrittenFormat } from "../../../kv/formats/config/config-file.ts";
import { hasWrittenForm, textOfDocument } from "../../../kv/formats/config/config-writer.ts";
import type { EnvOptions } from "../../../kv/formats/config/env-writer.ts";
import { FILE_BYTES_MAX } from "../../../kv/formats/config/limits.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import { rejection } from "./explain.ts";

/** Whether a file is what an export in this format writes. */
export async function isDocumentExport(
  file: string,
  size: number,
  format: WrittenFormat,
  options: EnvOptions,
): Promise<boolean> {
  return size <= FILE_BYTES_MAX && hasWrittenForm(await readFile(file), format, options);
}

/** @throws CommandFailure if there is no document, or if the format cannot hold it */
export async function documentText(
  { range: { prefix }, findings }: Export,
  entries: readonly KvEntry[],
  format: WrittenFormat,
  options: EnvOptions,
): Promise<string> {
  try {
    const document = documentOf(prefix, entries);
    // An empty file would replace a program's configuration after a mistyped prefix.
    if (document.entries.size === 0)
      throw new CommandFailure(
        ExitCode.NO,
        "nothing exported: the prefix has no values to export; check --prefix, --exclude and --with-expiring",
        "NOT_FOUND",
      );
    if (format === "json") for (const key of unquotedKeys(document)) findings.add("unquotedAsString", key);
    return await textOfDocument(document, format, options);
  } catch (error) {
    throw error instanceof DocumentError ? rejection(error.message) : error;
  }
}
