import type { KvClient } from "../../../src/kv/index.ts";
import type { HistoryEvent, WriteOutcome } from "../../support/histories/event.ts";
import { HistoryRecorder } from "../../support/histories/recorder.ts";
import { RecordedClient } from "../../support/recorded-client.ts";
import { PROGRAMS_PREFIX } from "./programs.ts";

const COUNTERS = 16;
const LARGE_BYTES = 64 << 10;
const FLOOD_BYTES = 1 << 20;
const FLOOD_CLIENTS = 4;
/** Every so many rounds a worker looks around: at the past, at all counters, at what one server has. */
const LOOK_ROUNDS = 4;
/** Every so many rounds it puts two keys in one transaction, and reads them. */
const TWIN_ROUNDS = 3;

export interface Pace {
  /** Every so many rounds the value is large, so that segments of the log fill up and checkpoints become due. */
  readonly largeRounds: number;
  /** Between two rounds of a worker. */
  readonly pauseMs: number;
}

const HURRY: Pace = { largeRounds: 8, pauseMs: 0 };

/**
 * Clients that work, and note what they are told. Each in turn puts a value to a key that nobody
 * else writes, and raises one of a few counters that all share: reads it, and writes one more under the condition
 * that it has not changed since. Now and then it deletes a key of its own, puts two in one
 * transaction, and reads in other ways. No value is
 * written twice, so that it tells the write that it comes from.
 */
export class Workload {
  private readonly recorder = newRecorder();
  private readonly clients: readonly RecordedClient[];
  private readonly pace: Pace;
  /** Of each worker. */
  private readonly rounds: number[];
  private workers: Promise<void>[] = [];
  private acknowledgedWrites = 0;
  private floods = 0;
  private isResting = false;
  private failure: unknown;

  /**
   * They begin at once.
   * @param clients  one a worker; the same one may be given to several
   */
  constructor(clients: readonly KvClient[], pace: Pace = HURRY) {
    this.clients = clients.map((client, worker) => new RecordedClient(client, this.recorder, worker));
    this.pace = pace;
    this.rounds = clients.map(() => 0);
    this.goOn();
  }

  /** Writes so far. */
  get acknowledged(): number {
    if (this.failure !== undefined) throw this.failure;
    return this.acknowledgedWrites;
  }

  /** From their next calls on the workers use these clients, one each. */
  goOnWith(clients: readonly KvClient[]): void {
    clients.forEach((client, worker) => {
      this.clients[worker]!.goOnWith(client);
    });
  }

  /** After `stop`. */
  goOn(): void {
    this.isResting = false;
    this.workers = this.clients.map((client, worker) =>
      this.work(client, worker).catch((error: unknown) => {
        this.failure ??= error;
      }),
    );
  }

  /** No worker begins anything more; nobody waits for what they have begun. */
  giveUp(): void {
    this.isResting = true;
  }

  /** Lets each worker finish what it has begun, reads all that is there, and returns what there was of it all. */
  async stop(client: KvClient): Promise<HistoryEvent[]> {
    this.isResting = true;
    await Promise.all(this.workers);
    if (this.failure !== undefined) throw this.failure;
    // It is not kept: after each of many rounds the history would hold the whole store once more.
    const reading = newRecorder();
    await readAll(new RecordedClient(client, reading, this.clients.length));
    return [...this.recorder.events(), ...reading.events()];
  }

  /** Puts large values, some at a time, until it is told that there were enough; one flood at a time. */
  async flood(client: KvClient, isEnough: () => boolean): Promise<void> {
    const flooding = Array.from({ length: FLOOD_CLIENTS }, async (_, i) => {
      // Behind the workers, and the one that reads all in the end.
      const recorded = new RecordedClient(client, this.recorder, this.clients.length + 1 + i);
      while (!isEnough()) {
        this.floods += 1;
        await recorded.put(`flood/${this.floods}`, `${this.floods} `.padEnd(FLOOD_BYTES, "flood "));
      }
    });
    await Promise.all(flooding);
  }

  get floodedBytes(): number {
    return this.floods * FLOOD_BYTES;
  }

  /** What there was so far. */
  events(): HistoryEvent[] {
    return this.recorder.events();
  }

  private async work(client: RecordedClient, worker: number): Promise<void> {
    const { pauseMs, largeRounds } = this.pace;
    while (!this.isResting) {
      this.rounds[worker]! += 1;
      const round = this.rounds[worker]!;
      const key = `put/${worker}/${round}`;
      const outcome = this.noted(await client.put(key, textOf(worker, round, round % largeRounds === 0)));
      await this.increment(client, `counter/${(worker * 7 + round) % COUNTERS}`, `${worker}/${round}`);
      if (round % TWIN_ROUNDS === 0) {
        const name = `${worker}/${round}`;
        this.noted(await client.putTwins(name, [`one of ${name}`, `two of ${name}`]));
        await client.range(`twins/${name}/`, `twins/${name}0`);
      }
      if (round % LOOK_ROUNDS === 0) await this.lookAround(client, key, outcome, round / LOOK_ROUNDS);
      if (pauseMs > 0) await new Promise((resolve) => setTimeout(resolve, pauseMs));
    }
  }

  /** Tries until nobody else was quicker; gives up when it cannot know. */
  private async increment(client: RecordedClient, key: string, name: string): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      const read = await client.get(key);
      if (read.kind !== "ok") return;
      const next = Number.parseInt(read.pair?.value ?? "0", 10) + 1;
      const ifRevision = read.pair?.modRevision ?? 0;
      const { kind } = this.noted(await client.put(key, `${next} by ${name}.${attempt}`, { ifRevision }));
      if (kind !== "conflict") return;
    }
  }

  private async lookAround(
    client: RecordedClient,
    key: string,
    outcome: WriteOutcome,
    turn: number,
  ): Promise<void> {
    await client.range("counter/", "counter0");
    await client.get(`counter/${turn % COUNTERS}`, { serializable: true });
    if (outcome.kind !== "ok") return;
    const { revision } = outcome;
    if (turn % 2 === 0) this.noted(await client.delete(key, { ifRevision: revision }));
    await client.get(key);
    await client.get(key, { revision });
    await client.get(key, { revision: revision + 1 });
  }

  private noted(outcome: WriteOutcome): WriteOutcome {
    if (outcome.kind === "ok") this.acknowledgedWrites += 1;
    return outcome;
  }
}

/** Reads all that the workers have written as it is, page by page. */
async function readAll(client: RecordedClient): Promise<void> {
  let page = await client.range("", PROGRAMS_PREFIX);
  while (page.kind === "ok" && page.more) {
    page = await client.range(`${page.pairs.at(-1)!.key}\0`, PROGRAMS_PREFIX, { revision: page.revision });
  }
  if (page.kind !== "ok") throw new Error(`the store cannot be read in the end: ${page.kind}`);
}

function newRecorder(): HistoryRecorder {
  return new HistoryRecorder(() => performance.now());
}

function textOf(worker: number, round: number, isLarge: boolean): string {
  const text = `${worker} put this in round ${round}. `;
  return isLarge ? text.repeat(LARGE_BYTES / text.length) : text;
}
