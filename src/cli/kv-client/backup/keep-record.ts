/** The record of a directory's `--keep`, for later runs that do not pass the option. */
import { readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { describeSystemError, errnoOf } from "../../../base/system-error.ts";
import { replaceFile } from "../../replace-file.ts";

/** Runs without history have a record of their own, so that they cannot lower the number of full backups. */
const FULL_RECORD = ".sundial-keep";
const WITHOUT_HISTORY_RECORD = ".sundial-keep-without-history";
/** Another user may run the next backup. */
const RECORD_MODE = 0o644;

/** Records the `--keep` of a run, or removes the record if `keep` is undefined. */
export async function recordKeep(
  directory: string,
  withoutHistory: boolean,
  keep: number | undefined,
): Promise<void> {
  const path = join(directory, withoutHistory ? WITHOUT_HISTORY_RECORD : FULL_RECORD);
  if (keep === undefined) await rm(path, { force: true });
  else await replaceFile(path, (write) => write(Buffer.from(`${keep}\n`)), RECORD_MODE);
}

/** Returns the largest `--keep` that is recorded in a directory, or 0 if there is none. Rejects if it is unknown. */
export async function recordedKeep(directory: string): Promise<number> {
  const records = [FULL_RECORD, WITHOUT_HISTORY_RECORD].map((name) => readRecord(join(directory, name)));
  return Math.max(...(await Promise.all(records)));
}

async function readRecord(path: string): Promise<number> {
  let problem = "it does not contain a number";
  try {
    const text = await readFile(path, "utf8");
    if (/^\d+\s*$/.test(text)) return Number(text);
  } catch (error) {
    if (errnoOf(error) === "ENOENT") return 0;
    problem = describeSystemError(error);
  }
  throw new Error(`no backup was deleted, because ${path} is unusable: ${problem}; pass --keep`);
}
