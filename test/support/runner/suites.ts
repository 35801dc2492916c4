import type { Reach } from "./changed.ts";
import type { TestFile } from "./test-file.ts";

const SYSTEM_OR_FAULT_TEST = /^test\/(?:system|faults)\//;

/** The memory that the quick suite may use, however many cores the machine has. */
export const QUICK_SUITE_BYTES: number = 2 * 2 ** 30;

/**
 * Whether a file belongs to the quick suite, which `npm test` runs. That suite needs only Node.js, skips nothing, and takes
 * at most three minutes on two cores. It consists of the unit tests, and of a few other files that are marked as quick.
 */
export function isQuick(file: TestFile, reach: Reach): boolean {
  if (file.isMarkedQuick) return true;
  return !SYSTEM_OR_FAULT_TEST.test(file.path) && !file.isSlow && !reach.needsMoreThanNode(file.path);
}
