/** Does a `Work` with the `KvClient` of the build in ROOT, as `WorkClient` expects: `kv-work.js ROOT SERVERS JSON`. */
import type { Work } from "../harness/work.ts";
import { serveMeasurements } from "./work-protocol.ts";
import { WorkRunner } from "./work-runner.ts";

const work = JSON.parse(process.argv[4]!) as Work;
const runner = await WorkRunner.start(process.argv[2]!, process.argv[3]!.split(","), work);
await serveMeasurements(work, (durationMs) => runner.runFor(durationMs));
await runner.checkWrites();
process.exit(0);
