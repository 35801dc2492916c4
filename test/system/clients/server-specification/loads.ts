/** Large messages from stock C clients. */
import { readFileSync } from "node:fs";
import { words } from "../../../support/bytes.ts";
import { start } from "../../../support/child-programs.ts";
import { eventually } from "../../../support/eventually.ts";
import { succeed } from "../../../support/languages.ts";
import { SPEC_ADD } from "./gen/spec.ts";
import { stockClient } from "./implementations.ts";
import { call, type SpecServer } from "./spec-server.ts";

const MB = 1_000_000;
const BUSY_CALLERS = 4;
const NAP_MS = 20;

export interface LoadResult {
  readonly elapsedMs: number;
  /** The most calls of busy callers that ran during one upload. */
  readonly overtakingCalls: number;
}

/** @param scale  reduces the downloads over the limited link, which take 18 s at their full size */
export type Load = (server: SpecServer, scale: number) => Promise<LoadResult>;

/** Rejects if any client fails. */
async function atOnce(
  server: SpecServer,
  count: number,
  command: "put" | "get",
  bytes: number,
): Promise<LoadResult> {
  const client = [stockClient(), String(server.tcp.port), command, String(Math.round(bytes))];
  const beganMs = performance.now();
  const runs = Array.from({ length: count }, () => succeed(client));
  const outputs = await Promise.all(runs).finally(() => Promise.allSettled(runs));
  return { elapsedMs: performance.now() - beganMs, overtakingCalls: Math.max(...outputs.map(Number)) };
}

/** Limits the loopback device of this process's own network namespace. */
async function onLimitedLink(run: () => Promise<LoadResult>): Promise<LoadResult> {
  await succeed("tc qdisc add dev lo root tbf rate 200mbit burst 256k latency 50ms".split(" "));
  try {
    return await run();
  } finally {
    await succeed("tc qdisc del dev lo root".split(" "));
  }
}

async function besideSilentUploader(server: SpecServer): Promise<LoadResult> {
  const silent = await server.connect();
  silent.send(words(MB));
  silent.send(new Uint8Array(200_000));
  await server.untilReadingStops();
  return atOnce(server, 8, "put", 6 * MB);
}

async function besideBusyCallers(server: SpecServer): Promise<LoadResult> {
  const command = [stockClient(), String(server.tcp.port), "nap", String(NAP_MS)];
  const callers = Array.from({ length: BUSY_CALLERS }, () => start(command));
  try {
    const observer = await server.connect();
    await eventually("the callers keep the server busy", async () => {
      const reply = Buffer.from(await observer.exchange(call(SPEC_ADD, words(0))));
      return reply.readUInt32BE(reply.length - 4) > 2 * BUSY_CALLERS || undefined;
    });
    return await atOnce(server, 1, "put", 16 * MB);
  } finally {
    for (const caller of callers) caller.process.kill("SIGKILL");
    await Promise.all(callers.map(({ ended }) => ended));
  }
}

export const BUSY_SERVER = "an upload of 16 MB beside four busy callers";

export const LOADS: Readonly<Record<string, Load>> = {
  "16 uploads of 34 MB": (server) => atOnce(server, 16, "put", 34 * MB),
  "3 uploads of 100 MB": (server) => atOnce(server, 3, "put", 100 * MB),
  "160 uploads of 3 MB": (server) => atOnce(server, 160, "put", 3 * MB),
  "14 downloads of 32 MB at 200 Mbit/s": (server, scale) =>
    onLimitedLink(() => atOnce(server, 14, "get", scale * 32 * MB)),
  "120 downloads of 8 MB": (server) => atOnce(server, 120, "get", 8 * MB),
  "8 uploads of 6 MB beside a silent uploader": besideSilentUploader,
  [BUSY_SERVER]: besideBusyCallers,
};

/** Returns the most memory that the server's process has had. */
export function peakMib({ program }: SpecServer): number {
  const peakKib = /^VmHWM:\s*(\d+)/m.exec(readFileSync(`/proc/${program.pid}/status`, "utf8"))![1];
  return Math.round(Number(peakKib) / 1024);
}
