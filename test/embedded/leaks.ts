/** `npm run system -- embedded-leaks`: starts and closes 100 clusters of three servers, and checks that nothing leaks. */
import * as assert from "uvu/assert";
import { isolateEnvironment } from "../support/user-settings.ts";
import { runCycles } from "./application.ts";

isolateEnvironment();

const CYCLES = 100;
/** The limit for the second half of the run. It leaves room for the code that V8 is still compiling. */
const GROWTH_LIMIT_BYTES = 256 << 10;

const samples = await runCycles(CYCLES, 3);
console.table(
  Object.fromEntries([1, 25, 50, 75, CYCLES].map((cycle) => [`cycle ${cycle}`, samples[cycle - 1]])),
);
const growthBytes = samples[CYCLES - 1]!.memoryBytes - samples[CYCLES / 2 - 1]!.memoryBytes;
assert.ok(growthBytes < GROWTH_LIMIT_BYTES, `memory grew by ${growthBytes} bytes in the second half`);
