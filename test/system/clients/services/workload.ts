import { request } from "node:http";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import * as assert from "uvu/assert";
import type { KvClient } from "../../../../src/kv/index.ts";
import { eventually } from "../../../support/eventually.ts";

/** Stands for the status of a request that the workload dropped on purpose. */
const DROPPED = 0;
const DROP_EVERY = 5;
const PAUSE_MS = 40;
const SUCCESSES_PER_PHASE = 8;
/** A service that is far ahead slows down. On a busy machine, the full lock queue takes longer than a short deadline. */
const AHEAD_PAUSE_MS = 2_000;

/** The values that a counter may have after its only request ended with each status. */
const ALLOWED_VALUES: Readonly<Record<number, readonly (string | undefined)[]>> = {
  200: ["1"],
  503: [undefined],
  504: ["1", undefined],
  [DROPPED]: ["1", undefined],
};

/**
 * Sends requests to one service, which has these routes:
 * - `GET /ready` returns 200.
 * - `POST /add?key=K` adds 1 to the key. It returns 200, 503 if nothing was applied, or 504 if that is uncertain.
 * - `POST /locked?name=N&log=FILE` takes the lock, and appends the lines `enter TICKET` and `leave TICKET` to the
 *   file, 10 ms apart. It returns 200, or 503 or 504 after an error of the client.
 */
export class Workload {
  private readonly port: number;
  private readonly statusByKey = new Map<string, number>();
  private readonly successes = { add: 0, locked: 0 };
  private readonly problems: string[] = [];
  private atPhaseStart = { ...this.successes };
  private loops: Promise<void>[] = [];
  private isStopped = false;

  constructor(port: number) {
    this.port = port;
  }

  async start(log: string): Promise<void> {
    await eventually(
      `port ${this.port} is ready`,
      async () => (await this.send("GET", "/ready")) === 200 || undefined,
    );
    this.loops = [0, 1].flatMap((loop) => [this.repeat("add", loop, log), this.repeat("locked", loop, log)]);
  }

  /** Waits until further requests of both kinds have succeeded. */
  async progress(phase: string): Promise<void> {
    this.atPhaseStart = { ...this.successes };
    for (const route of ["add", "locked"] as const)
      await eventually(
        `/${route} on port ${this.port} works ${phase}`,
        () => this.successes[route] >= this.atPhaseStart[route] + SUCCESSES_PER_PHASE || undefined,
      );
  }

  async stop(): Promise<void> {
    this.isStopped = true;
    await Promise.all(this.loops);
  }

  /** Checks that each write was applied at most once, and as its response claimed. */
  async verify(kv: KvClient): Promise<void> {
    assert.equal(this.problems, []);
    const values = new Map<string, string>();
    for await (const { key, value } of kv.scan({ prefix: `${this.port}/` }))
      values.set(String(key), String(value));
    for (const [key, status] of this.statusByKey)
      assert.ok(
        ALLOWED_VALUES[status]!.includes(values.get(key)),
        `${key} is ${values.get(key)} after status ${status}`,
      );
  }

  private async repeat(route: "add" | "locked", loop: number, log: string): Promise<void> {
    for (let turn = 1; !this.isStopped; turn++) {
      const key = `${this.port}/${loop}/${turn}`;
      const query = new URLSearchParams(route === "add" ? { key } : { name: "shared", log });
      // The delay varies, so that requests are dropped at different stages.
      const signal = turn % DROP_EVERY === 0 ? AbortSignal.timeout(1 + (turn % 13)) : undefined;
      try {
        const status = await this.send("POST", `/${route}?${query}`, signal);
        if (!(status in ALLOWED_VALUES)) throw new Error(`status ${status}`);
        if (route === "add") this.statusByKey.set(key, status);
        if (status === 200) this.successes[route] += 1;
      } catch (error) {
        this.problems.push(`/${route} on port ${this.port}: ${error}`);
      }
      const isAhead = this.successes[route] > this.atPhaseStart[route] + 3 * SUCCESSES_PER_PHASE;
      await sleep(isAhead ? AHEAD_PAUSE_MS : PAUSE_MS);
    }
  }

  private send(method: string, path: string, signal?: AbortSignal): Promise<number> {
    return new Promise((resolve, reject) => {
      const onError = (error: unknown): void => (signal?.aborted ? resolve(DROPPED) : reject(error));
      request({ host: "127.0.0.1", port: this.port, method, path, signal, agent: false })
        .on("response", (response) => text(response).then(() => resolve(response.statusCode!), onError))
        .on("error", onError)
        .end();
    });
  }
}

/** Checks that no holder entered before the previous holder had left. A cancelled holder may omit its `leave`. */
export function verifyLockLog(log: string): void {
  let holder = 0;
  for (const line of log.trimEnd().split("\n")) {
    const [event, ticket] = line.split(" ");
    assert.ok(
      event === "enter" ? Number(ticket) > holder : Number(ticket) === holder,
      `"${line}" follows ticket ${holder}`,
    );
    holder = Number(ticket);
  }
}
