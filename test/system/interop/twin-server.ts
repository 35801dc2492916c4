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
    difference: (left - right) >>> 0,
    wideDifference: BigInt.asUintN(64, BigInt(left - right)),
    product: Math.imul(left, right),
    quotient: Math.trunc(left / right),
    shortSum: ((left + right) << 16) >> 16,
    byteSum: (left + right) & 0xff,
    commonBits: (left & right) !== 0,
    negated: [-left >>> 0, -right >>> 0],
  }),
  hash: (data) => data.reduce((hash, byte) => (Math.imul(hash, 31) + byte) >>> 0, 0),
});

const running = await serveRpc({
  services: [service],
  // These options restore the behaviour of the C server.
  udp: { duplicateCache: false },
  xdr: { allowUnknownEnums: true, allowTrailingBytes: true },
  replaceRegistration: true,
  onDroppedCall: () => {},
});

process.on("SIGUSR2", () => {
  if (process.argv[2] === "exit") process.exit(3);
  if (process.argv[2] === "throw") throw new Error("a bug in the program");
  void running.close();
});
console.log(running.tcp!.port);
