/** Tells what the name of a file states about its format. */
import { stat } from "node:fs/promises";
import { isExportFile, isJsonDocument } from "../../../kv/bulk/files/import-source.ts";
import type { ConfigFormat } from "../../../kv/formats/config/config-file.ts";
import { rejection } from "./explain.ts";

const NAMES: readonly (readonly [name: RegExp, format: ConfigFormat | "ini"])[] = [
  [/\.ya?ml$/i, "yaml"],
  [/\.jsonc?$/i, "json"],
  [/\.properties$/i, "properties"],
  [/\.toml$/i, "toml"],
  [/\.ini$/i, "ini"],
  [/\.env(\.(?!json)\w+)?$/i, "env"],
];

export function formatInName(path: string): (typeof NAMES)[number][1] | undefined {
  return NAMES.find(([name]) => name.test(path))?.[1];
}

/**
 * Returns the format in which `import` reads each file, or undefined for its own format of pairs.
 * @throws CommandFailure USAGE if a name states a format that `import` would misread, or if a layer has no format
 */
export async function formatToImport(
  path: string | undefined,
  given: ConfigFormat | undefined,
  isLayer: boolean,
): Promise<ConfigFormat | undefined> {
  const stated = path === undefined ? undefined : await statedFormat(path, given === undefined);
  if (stated === "ini" && given === undefined)
    throw rejection(
      `${path} is an .ini file, which import cannot read; convert it to YAML or JSON, or store the whole file with put KEY - < FILE`,
    );
  if (given === "env" && (stated === "properties" || stated === "toml"))
    throw rejection(`${path} is a .${stated} file, which --format=env would misread; leave out --format`);
  if (given !== undefined || stated === "ini") return given;
  // A single JSON file can also be the dump of another store.
  if (!isLayer)
    return stated === "json" && !(await isJsonDocument(path!).catch(() => false)) ? undefined : stated;
  if (stated !== undefined) return stated;
  throw rejection(
    `only configuration files can be merged, and the name of ${path ?? "standard input"} states no such format; add --format (if the shell expanded an --exclude pattern to this name, quote the pattern)`,
  );
}

/** A directory can have any name. So can an export, because earlier releases wrote it to any file. */
async function statedFormat(path: string, mayBeExport: boolean): Promise<ReturnType<typeof formatInName>> {
  const format = formatInName(path);
  if (format === undefined || !(await stat(path)).isFile()) return undefined;
  return mayBeExport && (await isExportFile(path).catch(() => false)) ? undefined : format;
}
