/** A node:cluster worker that executes the commands of udp-workers.test.ts. ECHO returns the worker's id. */
import cluster from "node:cluster";
import { RpcServer } from "../../../src/oncrpc/index.ts";
import { counterService } from "../../support/counter-service.ts";
import { echoService } from "../../support/echo-service.ts";

let runs = 0;
const held: (() => void)[] = [];
const warnings: string[] = [];
process.removeAllListeners("warning");
process.on("warning", ({ message }) => warnings.push(message));

/** A call with data waits for the command `release`. */
const service = echoService(async (data) => {
  runs += 1;
  if (data.length > 0) await new Promise<void>((resolve) => held.push(resolve));
  return Uint8Array.of(cluster.worker!.id);
});
const limits = { closeTimeoutMs: Number(process.env["CLOSE_TIMEOUT_MS"] ?? 60_000) };
const server = new RpcServer({ services: [service], limits });

const commands = {
  listen: (...args: Parameters<RpcServer["listenUdp"]>) => server.listenUdp(...args),
  listenForCounter: () => new RpcServer({ services: [counterService()] }).listenUdp(),
  close: () => server.close(),
  release: () => held.splice(0).map((resolve) => resolve()).length,
  report: () => ({ runs, warnings, ...server.stats.udp }),
};

process.on("message", async ([name, ...args]: [keyof typeof commands, ...unknown[]]) => {
  try {
    process.send!({ result: await Reflect.apply(commands[name], undefined, args) });
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    // Ignore the error if this worker has been disconnected meanwhile.
    process.send!({ result: { code, message } }, () => {});
  }
});
// A disconnected worker receives no commands.
process.on("SIGUSR2", commands.release);
process.send!("ready");
