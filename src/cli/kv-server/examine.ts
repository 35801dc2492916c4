/** `kv_server --inspect` and `--salvage`, which read a data directory and start no server. */
import { existsSync, mkdtempSync, rmSync, statSync, writeSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { describeSystemError } from "../../base/system-error.ts";
import { IDENTITY_FILE, STORE_FILE } from "../../kv/native/process/directory-copy.ts";
import { type SurvivorSummary, salvage } from "../../kv/native/process/salvage.ts";
import { toServerError } from "../../kv/native/process/to-server-error.ts";
import { StoreDamagedError } from "../../kv/native/store/format/errors.ts";
import { DAMAGE_ADVICE, KvServerError } from "../../kv/platform/server-error.ts";
import { CommandFailure } from "../exit-codes.ts";
import { sayLine } from "../operator-output.ts";
import { replaceFile } from "../replace-file.ts";
import { onStop } from "../signals.ts";
import { exitWith } from "./exit.ts";
import type { ServerFlags } from "./server-options.ts";

const SURVIVOR_ADVICE = "use another survivor or a backup";
const LOG_ADVICE = `${SURVIVOR_ADVICE}. If only the log is affected, add --accept-loss to use the store's last checkpoint`;

/**
 * Prints how new the data directory is. With `--salvage`, also writes its content to a backup file.
 * @throws KvServerError
 */
export async function examine({ dataDir, salvage: file, acceptLoss }: ServerFlags): Promise<void> {
  requireDataDirectory(dataDir);
  if (file === "") throw new KvServerError("USAGE", "--salvage is empty; name the backup file to write");
  if (file !== undefined && existsSync(file))
    throw new KvServerError("USAGE", `--salvage=${file} already exists; choose a new file name`);
  const scratch = makeScratch(file === undefined ? tmpdir() : dirname(file));
  process.once("exit", () => rmSync(scratch, { recursive: true, force: true }));
  onStop(async (signal) => exitWith(new KvServerError("INTERNAL", `interrupted by ${signal}`)));
  const copy = resolve(scratch, "copy");
  try {
    const save = file === undefined ? undefined : (chunks: Iterable<Uint8Array>) => writeBackup(file, chunks);
    const summary = await salvage(dataDir, copy, save, acceptLoss);
    for (const warning of summary.warnings) sayLine(`kv_server: ${warning}`);
    writeSync(process.stdout.fd, summaryText(summary));
  } catch (error) {
    if (error instanceof CommandFailure) throw new KvServerError("DISK_FAILED", error.message, error);
    const { code, message } = toServerError(error, `examining ${dataDir} in ${dirname(scratch)}`);
    const advice = acceptLoss || error instanceof StoreDamagedError ? SURVIVOR_ADVICE : LOG_ADVICE;
    const text = message.split(copy).join(dataDir).replace(DAMAGE_ADVICE, advice);
    throw new KvServerError(code, text, error);
  }
  if (file !== undefined)
    sayLine(`kv_server: wrote ${file}. It lacks any acknowledged writes that reached only other servers.`);
}

function requireDataDirectory(dataDir: string | undefined): asserts dataDir is string {
  if (dataDir === undefined) throw new KvServerError("USAGE", "--inspect and --salvage need --data-dir");
  if (existsSync(join(dataDir, STORE_FILE))) return;
  try {
    statSync(join(dataDir, IDENTITY_FILE));
  } catch (error) {
    const problem = `${IDENTITY_FILE}: ${describeSystemError(error)}`;
    throw new KvServerError(
      "USAGE",
      `--data-dir=${dataDir} is not a readable data directory (${problem})`,
      error,
    );
  }
}

function makeScratch(parent: string): string {
  try {
    return mkdtempSync(join(parent, "sundial-salvage-"));
  } catch (error) {
    throw new KvServerError(
      "USAGE",
      `cannot create a temporary copy in ${parent}: ${describeSystemError(error)}; --inspect uses $TMPDIR, and --salvage uses the directory of its file`,
      error,
    );
  }
}

function writeBackup(file: string, chunks: Iterable<Uint8Array>): Promise<void> {
  return replaceFile(file, async (write) => {
    for (const chunk of chunks) await write(chunk);
  });
}

function summaryText({
  server,
  cluster,
  lastTerm,
  lastIndex,
  revision,
  keys,
  compatibility,
}: SurvivorSummary): string {
  return [
    `server ${server} of cluster ${cluster}\n`,
    `last log entry: term ${lastTerm}, index ${lastIndex}\n`,
    `revision: ${revision}\n`,
    `keys: ${keys}\n`,
    `feature level: ${compatibility.featureLevel}\n`,
    `oldest release that can run this data: ${compatibility.oldestRelease}\n`,
  ].join("");
}
