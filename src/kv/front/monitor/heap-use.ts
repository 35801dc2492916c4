import { totalmem } from "node:os";
import { getHeapSpaceStatistics, getHeapStatistics } from "node:v8";
import type { ResourceUse } from "../../protocol/resources.ts";

const OLD_SPACE_FLAG = /--max[-_]old[-_]space[-_]size=(\d+)/g;
const PERCENTAGE_FLAG = /--max[-_]old[-_]space[-_]size[-_]percentage[= ]+([\d.]+)/g;
const MIB = 2 ** 20;

/** Node.js applies the flags at its start, so a later change of the process's memory limit has no effect. */
const CHOSEN_MIB = chosenMebibytes();

/** Measures V8's old generation, at whose limit the process aborts. The use includes uncollected garbage. */
export function heapUse(): ResourceUse {
  const oldSpaces = getHeapSpaceStatistics().filter(({ space_name }) => !space_name.startsWith("new_"));
  return { used: oldSpaces.reduce((sum, space) => sum + space.space_used_size, 0), limit: limitBytes() };
}

/**
 * V8 reports only the sum of both generations' limits. By default, the young generation is a small part of that sum,
 * but it does not shrink with `--max-old-space-size`.
 */
function limitBytes(): number {
  return CHOSEN_MIB === 0 ? getHeapStatistics().heap_size_limit : CHOSEN_MIB * MIB;
}

/** Returns the old generation's limit according to Node's flags, or 0 if they set none. A percentage overrides a size. */
function chosenMebibytes(): number {
  const flags = [process.env["NODE_OPTIONS"], ...process.execArgv].join(" ");
  const lastValue = (flag: RegExp): number => Number([...flags.matchAll(flag)].at(-1)?.[1] ?? 0);
  const percentage = lastValue(PERCENTAGE_FLAG);
  if (percentage === 0) return lastValue(OLD_SPACE_FLAG);
  const constrainedBytes = process.constrainedMemory();
  const memoryBytes = constrainedBytes > 0 && constrainedBytes < 2 ** 64 ? constrainedBytes : totalmem();
  return Math.floor((Math.floor(memoryBytes / MIB) * percentage) / 100);
}
