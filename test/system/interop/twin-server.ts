/** The port of c/twin-server.c. SIGUSR2 makes it end as its argument says: by `exit`, `throw` or `close`. */
import { existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { serveRpc } from "../../../src/oncrpc/index.ts";
import { type Job, type JobRes, TwinStat, twinV1Service } from "./gen/twin.ts";

const JOBS = 16;
const EACCES = 13;
const jobs = new Map<number, Job>();
let counter = 0;

const service = twinV1Service({
  next: () => ++counter,
  async slowNext(delayMs) {
    const before = counter;
    await sleep(delayMs);
    counter = before + 1;
  },
  async hold(name) {
    while (!existsSync(name)) await sleep(2);
    return ++counter;
  },
  post(amount, context) {
    context.noReply();
    counter += amount;
  },
  put: (job) => void jobs.set(job.id % JOBS, job),
  get(id) {
    const found = jobs.get(id % JOBS);
    return found === undefined
      ? ({ status: EACCES } as unknown as JobRes)
      : { status: TwinStat.TWIN_OK, found };
  },
  convert: ({ left, right }) => ({
    difference: left - right,
    wideDifference: BigInt(left - right),
    product: left * right,
    quotient: left / right,
    shortSum: left + right,
    byteSum: left + right,
    commonBits: (left & right) as unknown as boolean,
    negated: [-left, -right],
  }),
  hash: (data) => data.reduce((hash, byte) => (Math.imul(hash, 31) + byte) | 0, 0),
});

const running = await serveRpc({ services: [service], onDroppedCall: () => {} });

process.on("SIGUSR2", () => {
  if (process.argv[2] === "exit") process.exit(3);
  if (process.argv[2] === "throw") throw new Error("a bug in the program");
  void running.close();
});
console.log(running.tcp!.port);
