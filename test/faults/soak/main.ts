/** `npm run faults -- soak --minutes M --seed S`: a cluster and its long-lived jobs in ordinary operation. See docs/internals/reliability.md. */
import { monitorEventLoopDelay } from "node:perf_hooks";
import { parseArgs } from "node:util";
import { isolateEnvironment } from "../../support/user-settings.ts";
import { Resources } from "./resources.ts";
import { type SoakOptions, soak } from "./soak.ts";

isolateEnvironment();

/** A shorter run has no time for restarts before and after the renewal of the certificates. */
const MINUTES_MIN = 3;

const USAGE = `npm run faults -- soak [options]
  --minutes M     how long to run, at least ${MINUTES_MIN} (default: 60)
  --seed S        selects the order of the restarts and backups (default: random)
  --in-service    adds 512 MiB, a limited disk, a full default history and an upgrade; needs root and cgroup v1

exit codes: 0 passed; 1 failed; 2 invalid usage; 130 interrupted`;

const EXIT_FAILED = 1;
const EXIT_USAGE = 2;
const EXIT_INTERRUPTED = 130;

function flagsOf(args: string[]): Pick<SoakOptions, "minutes" | "seed" | "isInService"> {
  try {
    const { values } = parseArgs({
      args,
      options: { minutes: { type: "string" }, seed: { type: "string" }, "in-service": { type: "boolean" } },
    });
    const minutes = Number(values.minutes ?? 60);
    const seed = Number(values.seed ?? Math.floor(Math.random() * 1e9));
    if (!Number.isFinite(minutes) || minutes < MINUTES_MIN)
      throw new Error(`--minutes must be a number of at least ${MINUTES_MIN}; got ${values.minutes}`);
    if (!Number.isSafeInteger(seed)) throw new Error(`--seed must be an integer; got ${values.seed}`);
    return { minutes, seed, isInService: values["in-service"] === true };
  } catch (error) {
    console.error(`${(error as Error).message}\n\n${USAGE}`);
    process.exit(EXIT_USAGE);
  }
}

/** Progress goes to standard error, so that standard output has only the results. */
function onProgress(text: string): void {
  console.error(`${(performance.now() / 60_000).toFixed(1).padStart(5)} min  ${text}`);
}

const { minutes, seed, isInService } = flagsOf(process.argv.slice(2));
// The programs that were started end with this process.
for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => process.exit(EXIT_INTERRUPTED));
// A long stall points to an overloaded machine as the cause of a failure.
const delays = monitorEventLoopDelay({ resolution: 100 });
delays.enable();
const conditions = (): string =>
  `${minutes} minutes, seed ${seed}, longest stall of the test's process ${(delays.max / 1e9).toFixed(1)} s`;
onProgress(`seed ${seed}`);
const resources = new Resources();
try {
  const work = await soak({ minutes, seed, isInService, resources, onProgress });
  const { table, growing } = resources.judge();
  const verdict =
    growing.length === 0
      ? "passed: no job ended, no write or change was lost, and no resource grew by more than is allowed"
      : `FAILED: these did not level off: ${growing.join("; ")}`;
  console.log([`\n${resources.timeline()}\n\n${table}\n`, conditions(), ...work, verdict].join("\n"));
  process.exit(growing.length === 0 ? 0 : EXIT_FAILED);
} catch (error) {
  if (resources.hasEnoughSamples) console.log(`\n${resources.timeline()}\n\n${resources.judge().table}`);
  console.log(`\n${conditions()}\nFAILED: ${(error as Error).message}`);
  process.exit(EXIT_FAILED);
}
