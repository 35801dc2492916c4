import { closeSync, openSync } from "node:fs";
import { constants, devNull } from "node:os";
import { errnoOf } from "./system-error.ts";

/** A resource that the system has temporarily run out of. */
export type Shortage = "space" | "files";

const SHORTAGES = [
  ["ENOSPC", "space"],
  ["EDQUOT", "space"],
  ["EMFILE", "files"],
  ["ENFILE", "files"],
] as const;

/** Returns the shortage that made a file operation fail, or undefined if a retry would not help. */
export function shortageOf(error: unknown): Shortage | undefined {
  // Match both the errno's name, which Node.js reports, and its number, which LMDB reports.
  const code = errnoOf(error) ?? (Error.isError(error) && "code" in error ? error.code : null);
  return SHORTAGES.find(([name]) => code === name || code === constants.errno[name])?.[1];
}

/** Returns whether this process has no file descriptor left, which it finds out by opening a file. */
export function lacksFiles(): boolean {
  try {
    closeSync(openSync(devNull, "r"));
    return false;
  } catch (error) {
    return shortageOf(error) === "files";
  }
}
