import { getHeapSpaceStatistics, getHeapStatistics } from "node:v8";
import type { ResourceUse } from "../../protocol/resources.ts";

const OLD_SPACE_FLAG = /--max[-_]old[-_]space[-_]size=(\d+)/g;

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
  const flags = [process.env["NODE_OPTIONS"], ...process.execArgv].join(" ");
  const mebibytes = Number([...flags.matchAll(OLD_SPACE_FLAG)].at(-1)?.[1] ?? 0);
  return mebibytes === 0 ? getHeapStatistics().heap_size_limit : mebibytes * 2 ** 20;
}
