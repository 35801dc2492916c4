// Preloaded into each server of the test of ageing. On SIGUSR2, it collects all garbage and prints the memory in use.
import { setImmediate as nextTurn } from "node:timers/promises";
import { getHeapSpaceStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

setFlagsFromString("--expose-gc");
const collect = runInNewContext("gc");

process.on("SIGUSR2", async () => {
  collect();
  await nextTurn();
  collect();
  // Leave out compiled code, which grows for as long as V8 finds functions to optimise.
  const spaces = getHeapSpaceStatistics().filter(({ space_name }) => !/code|trusted/.test(space_name));
  const heapBytes = spaces.reduce((sum, space) => sum + space.space_used_size, 0);
  console.error(`live memory: ${heapBytes} ${process.memoryUsage().arrayBuffers}`);
});
