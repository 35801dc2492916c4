/**
 * Threads for the server's calls on local files. If a process uses its own mount, its calls can occupy all of libuv's
 * thread pool while they wait for the server, so the server must not need that pool.
 */
import { once } from "node:events";
import { Worker } from "node:worker_threads";

const THREADS_MAX = 4;

/** The script that each worker thread runs. It is a string, so that it survives bundling. */
const PROGRAM = `
const fs = require("node:fs");
const { parentPort } = require("node:worker_threads");
const special = {
  realpath: fs.realpathSync.native,
  read(fd, length, position) {
    const data = new Uint8Array(length);
    return data.subarray(0, fs.readSync(fd, data, 0, length, position));
  },
};
parentPort.on("message", ({ name, args }) => {
  try {
    parentPort.postMessage({ result: (special[name] ?? fs[name + "Sync"])(...args) });
  } catch (error) {
    parentPort.postMessage({ failure: { ...error, message: error.message } });
  }
});`;

const idle: Worker[] = [];
const waiting: (() => void)[] = [];
let busyCount = 0;
let isEnabled = false;

/** Moves local file calls to worker threads until the process ends, unless the permission model forbids threads. */
export function enableFileThreads(): void {
  isEnabled = process.permission?.has("worker") ?? true;
}

export function usesFileThreads(): boolean {
  return isEnabled;
}

/** Calls the synchronous version of a function of `node:fs` in another thread. */
export async function callInThread<Result>(name: string, ...args: unknown[]): Promise<Result> {
  if (busyCount < THREADS_MAX) busyCount += 1;
  else await new Promise<void>((resolve) => waiting.push(resolve));
  try {
    // Turn off Node's per-thread tracking of file descriptors, because a file may be opened and closed by different
    // threads.
    const worker =
      idle.pop() ?? new Worker(PROGRAM, { eval: true, execArgv: [], env: {}, trackUnmanagedFds: false });
    worker.ref();
    worker.postMessage({ name, args });
    const [{ result, failure }] = await once(worker, "message");
    worker.unref();
    idle.push(worker);
    if (failure !== undefined) throw Object.assign(new Error(failure.message), failure);
    return result;
  } finally {
    const next = waiting.shift();
    if (next === undefined) busyCount -= 1;
    else next();
  }
}
