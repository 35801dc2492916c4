import { setTimeout as sleep } from "node:timers/promises";
import { type KvClient, KvError } from "../../../src/kv/index.ts";
import { holdAmongData, moveData, problemOfFilter } from "./lock-filter.ts";

/** Their keys come after those of the `Workload`. */
export const PROGRAMS_PREFIX = "~";
const ACCOUNTS = 8;
const TTL_MS = 2_000;
const PAUSE_MS = 100;
/** What a compaction leaves. */
const KEPT_REVISIONS = 100;

type Step = (kv: KvClient, turn: number) => Promise<void>;

/**
 * Programs that use transactions, watches, leases, locks and compaction, and know what they may see. Deleted keys that
 * are compacted while a server is away come with them.
 */
export class Programs {
  /** The promises that were not kept. */
  readonly broken: string[] = [];
  /** How many steps have come to their end. */
  steps = 0;
  private client: KvClient;
  private running: Promise<void>[] = [];
  private resting = new AbortController();
  private readonly transfers = { sure: 0, tried: 0 };
  private heard: { readonly count: number; readonly revision: number } | undefined;
  private turns = 0;

  /** They begin at once. */
  constructor(client: KvClient) {
    this.client = client;
    this.goOn();
  }

  goOnWith(client: KvClient): void {
    this.client = client;
  }

  goOn(): void {
    this.resting = new AbortController();
    const { transfer, audit, watch, workUnderLock, register, compact } = this;
    const steps = [transfer, transfer, audit, watch, workUnderLock, workUnderLock, register, compact];
    steps.push(this.checking(holdAmongData), this.checking(problemOfFilter), moveData);
    this.running = steps.map((step) => this.repeat(step, this.resting.signal));
  }

  giveUp(): void {
    this.resting.abort();
  }

  /** Resolves when they have finished, and their leases and locks have ended. */
  async stop(): Promise<void> {
    this.giveUp();
    await Promise.all(this.running);
    for (let looks = 0; (await this.client.count({ prefix: "~leased/" })) > 0; looks++) {
      if (looks > (10 * TTL_MS) / PAUSE_MS) return void this.broken.push("a lease does not end");
      await sleep(PAUSE_MS);
    }
  }

  private async repeat(step: Step, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        await step(this.client, ++this.turns);
        this.steps += 1;
      } catch (error) {
        if (!(error instanceof KvError) && !signal.aborted) this.broken.push(`a program ends with ${error}`);
      }
      await sleep(PAUSE_MS);
    }
  }

  private require(isSo: boolean, otherwise: string): void {
    if (!isSo) this.broken.push(otherwise);
  }

  private checking(problemOf: (kv: KvClient) => Promise<string | undefined>): Step {
    return async (kv) => {
      const problem = await problemOf(kv);
      if (problem !== undefined) this.broken.push(problem);
    };
  }

  private readonly transfer: Step = async (kv, turn) => {
    const [from, to] = [turn % ACCOUNTS, (turn * 5 + 1) % ACCOUNTS];
    this.transfers.tried += 1;
    await kv.txn().add(`~bank/${from}`, -turn).add(`~bank/${to}`, turn).add("~transfers").commit();
    this.transfers.sure += 1;
  };

  private readonly audit: Step = async (kv) => {
    const least = this.transfers.sure;
    const { results } = await kv.txn().range({ prefix: "~bank/" }).get("~transfers").commit();
    const sum = results[0].pairs.reduce((all, { value }) => all + Number(value.toString()), 0);
    const count = Number(results[1]?.value.toString() ?? 0);
    this.require(sum === 0, `the accounts add up to ${sum}`);
    this.require(count >= least && count <= this.transfers.tried, `${count} transfers were made`);
  };

  /** For a while: then it continues behind the last change, or with the state where that is compacted. */
  private readonly watch: Step = async (kv) => {
    const { heard } = this;
    const signal = AbortSignal.any([this.resting.signal, AbortSignal.timeout(5_000)]);
    const start = heard === undefined ? { withState: true } : { from: heard.revision + 1 };
    try {
      for await (const { value, modRevision } of kv.watch({ key: "~transfers", signal, ...start })) {
        const count = Number(value.toString());
        const before = this.heard?.count ?? count - 1;
        this.require(count === before + 1, `a watcher hears of transfer ${count} after ${before}`);
        this.heard = { count, revision: modRevision };
      }
    } catch (error) {
      if (error instanceof KvError && error.code === "COMPACTED") this.heard = undefined;
      else if (!signal.aborted) throw error;
    }
  };

  /** Nothing but the lock keeps the two from losing an update. */
  private readonly workUnderLock: Step = (kv) =>
    kv.withLock(
      "~leased/lock",
      async ({ place, ticket }) => {
        const before = await kv.get("~guarded");
        const [count = 0, lastTicket = 0] = before?.value.toString().split(" ").map(Number) ?? [];
        this.require(
          count === (before?.keyVersion ?? 0),
          `an update under a lock was lost: ${before?.value}`,
        );
        await kv
          .txn()
          .if(place)
          .exists()
          .put("~guarded", `${count + 1} ${ticket}`)
          .commit();
        this.require(ticket > lastTicket, `the ticket ${ticket} writes after ${lastTicket}`);
      },
      { ttlMs: TTL_MS, waitMs: TTL_MS },
    );

  private readonly register: Step = async (kv, turn) => {
    const endMs = performance.now() + 0.95 * TTL_MS;
    const lease = await kv.leases.grant(TTL_MS, { keepAlive: false });
    await kv.put(`~leased/${turn}`, "here", { lease });
    await sleep(Math.max(0, endMs - performance.now() - PAUSE_MS));
    const pair = await kv.get(`~leased/${turn}`);
    this.require(pair !== undefined || performance.now() > endMs, "a lease ends before its time");
  };

  private readonly compact: Step = async (kv, turn) => {
    const key = `~churn/${turn % ACCOUNTS}`;
    const { revision } = await kv.put(key, "for a moment");
    if (turn % 3 === 0) await kv.delete(key);
    if (turn % 5 === 0 && revision > KEPT_REVISIONS) await kv.compact(revision - KEPT_REVISIONS);
  };
}
