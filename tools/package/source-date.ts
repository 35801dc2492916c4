/** All files in a package get the time of the commit, so that two builds of that commit are identical. */
import { spawnSync } from "node:child_process";
import { lutimesSync } from "node:fs";
import { ROOT } from "../manifest.ts";
import { entriesAt } from "./files.ts";

/** Returns `SOURCE_DATE_EPOCH`, or else the commit's time, or outside a clone the current time. It is in seconds since 1970. */
function sourceDate(): number {
  const given = process.env["SOURCE_DATE_EPOCH"];
  if (given) {
    if (/^\d+$/.test(given)) return Number(given);
    throw new Error(`SOURCE_DATE_EPOCH must be a number of seconds since 1970; got ${given}`);
  }
  const args = ["log", "-1", "--no-show-signature", "--format=%ct"];
  const { status, stdout } = spawnSync("git", args, { cwd: ROOT, encoding: "utf8" });
  return status === 0 ? Number(stdout) : Math.floor(Date.now() / 1000);
}

/** Returns the environment for a program that writes times into a package. */
export function environmentWithSourceDate(): NodeJS.ProcessEnv {
  return { ...process.env, SOURCE_DATE_EPOCH: String(sourceDate()) };
}

export function applySourceDate(directory: string): void {
  const seconds = sourceDate();
  for (const path of entriesAt(directory)) lutimesSync(path, seconds, seconds);
}
