import { shortageOf } from "./shortage.ts";

let lastBytes = 0;

/**
 * Returns the resident memory of this process. On Linux, that needs a file descriptor. If none is free, the result is
 * the previous measurement, or 0 if there is none.
 */
export function residentBytes(): number {
  try {
    lastBytes = process.memoryUsage.rss();
  } catch (error) {
    if (shortageOf(error) === undefined) throw error;
  }
  return lastBytes;
}
