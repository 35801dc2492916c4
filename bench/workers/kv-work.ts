/** Does a `Work` with the `KvClient` of the build in ROOT, as `WorkClient` expects: `kv-work.js ROOT SERVERS JSON`. */
import { createInterface } from "node:readline";
import type { Work } from "../harness/work.ts";
import { WorkRunner } from "./work-runner.ts";

const work = JSON.parse(process.argv[4]!) as Work;
const runner = await WorkRunner.start(process.argv[2]!, process.argv[3]!.split(","), work);
await runner.runFor(work.warmUpMs);
console.log("ready");
for await (const _ of createInterface({ input: process.stdin }))
  console.log(JSON.stringify(await runner.runFor(work.measureMs)));
await runner.checkWrites();
process.exit(0);
