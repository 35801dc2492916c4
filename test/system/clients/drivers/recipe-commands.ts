/** The driver's commands for caches, registrations, leaders, updates and codecs. */
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import {
  json,
  type KvCache,
  type KvCallOptions,
  type KvClient,
  type KvCodec,
  type KvError,
  type KvRegistration,
} from "../../../../src/kv/index.ts";

type Commands = Record<string, (...words: string[]) => Promise<unknown>>;

let cache: KvCache;
let changes: ReturnType<KvCache["changes"]>;
/** The codes that the latest cache has reported. */
let cacheErrors: string[] = [];
let cacheCodec: KvCodec<Buffer<ArrayBuffer>> | undefined;
let registration: KvRegistration;
let losses = 0;
export const jobOptions: { waitForCluster: boolean; shared: boolean } = {
  waitForCluster: false,
  shared: false,
};
/** How often the callback of the latest `lead`, `steps` or `backlog` command has started. */
let runs = 0;
let resume: (() => void) | undefined;

/** Blocks a callback until the `resume` command. Cancellation does not end the pause. */
function pause(): Promise<void> {
  return new Promise((resolve) => {
    resume = resolve;
  });
}

/** Adds 1 to a key in an update, and returns the sum. `beforePut` gets the number of each run. */
function increment(kv: KvClient, key: string, beforePut?: (run: number) => unknown): Promise<number> {
  let run = 0;
  return kv.update(async (tx) => {
    run += 1;
    const sum = Number((await tx.get(key))?.value ?? 0) + 1;
    await beforePut?.(run);
    tx.put(key, String(sum));
    return sum;
  });
}

export const recipeCommands = (kv: () => KvClient, limits: () => KvCallOptions): Commands => ({
  /** Sets the option for all later `cache`, `settings` and `register` commands. */
  async "wait-for-cluster"() {
    jobOptions.waitForCluster = true;
  },
  /** Sets the option for all later `register` commands. */
  async shared() {
    jobOptions.shared = true;
  },

  /** Gives all later caches a codec that rejects every value but digits. */
  async "digits-only"() {
    cacheCodec = {
      toBytes: (value) => value,
      fromBytes(bytes) {
        const value = Buffer.from(bytes);
        if (!/^\d+$/.test(String(value))) throw new TypeError("not digits");
        return value;
      },
    };
  },
  /** Opens a cache, subscribes to its changes, and skips its first state. */
  async cache(prefix, maxBytes) {
    const { waitForCluster } = jobOptions;
    cacheErrors = [];
    cache = await (cacheCodec === undefined ? kv() : kv().namespace("", { codec: cacheCodec })).cache({
      onError: ({ code }) => cacheErrors.push(code),
      prefix,
      waitForCluster,
      ...limits(),
      maxBytes: Number(maxBytes) || undefined,
    });
    changes = cache.changes();
    await changes.next();
  },
  /** Subscribes again, so that `cache-next` starts with the state. */
  async "cache-subscribe"() {
    changes = cache.changes();
  },
  "cache-errors": async () => cacheErrors.join(" "),
  "cache-close": async () => cache.close(),
  async cached(key) {
    try {
      return cache.get(key)?.value;
    } catch (error) {
      if (error instanceof RangeError) return "error INVALID";
      throw error;
    }
  },
  "cache-entries": async () =>
    cache
      .entries()
      .map(({ key, value }) => `${key}=${value}`)
      .join(" "),
  "cache-current": async () => cache.isCurrent,
  "cache-state": async (key) => `${cache.isCurrent} ${cache.get(key)?.value ?? "-"}`,
  "cache-wait": (revision) => cache.waitFor(Number(revision)),
  "cache-wait-briefly": (revision) =>
    cache.waitFor(Number(revision), { timeoutMs: 50 }).then(
      () => true,
      () => false,
    ),
  /** Loops over the cache's changes until the command is cancelled. `runs` counts them. */
  async "cache-follow"() {
    runs = 0;
    for await (const _ of cache.changes({ signal: limits().signal })) runs += 1;
  },
  /** The next notification, with its words sorted. */
  async "cache-next"() {
    const batch = (await changes.next()).value!;
    return batch.changes
      .map(({ kind, key }) => `${kind},${key}`)
      .sort()
      .join(" ");
  },

  async register(key, value, ttlMs) {
    registration = await kv().register(key, value, {
      ...jobOptions,
      ttlMs: Number(ttlMs),
      onLoss: () => losses++,
    });
  },
  "set-registered": (value) => registration.setValue(value),
  registered: async () => registration.isRegistered,
  losses: async () => losses,
  deregister: () => registration.close(),

  runs: async () => runs,
  paused: async () => resume !== undefined,
  async resume() {
    resume?.();
    resume = undefined;
  },
  /** Leads with a callback that waits for its signal, pauses, and returns. */
  async lead(name, ttlMs) {
    runs = 0;
    const work = async ({ signal }: { signal: AbortSignal }): Promise<void> => {
      runs += 1;
      if (!signal.aborted) await once(signal, "abort");
      await pause();
    };
    await kv().lead(name, work, { ttlMs: Number(ttlMs), signal: limits().signal });
  },
  /** Runs a callback under a lock that waits for its signal, pauses, and returns. */
  async section(name, ttlMs) {
    runs = 0;
    const work = async ({ stopping }: { stopping: AbortSignal }): Promise<void> => {
      runs += 1;
      if (!stopping.aborted) await once(stopping, "abort");
      await pause();
    };
    await kv().withLock(name, work, { ttlMs: Number(ttlMs) });
  },
  /** Leads with a callback that adds 1 to a key, and returns the sum. */
  "lead-add": (name, key) => kv().lead(name, () => kv().add(key)),

  /**
   * Runs an update, and returns what its last run has read. The steps are `get,KEY`, `range,PREFIX`, `put,KEY,VALUE`,
   * `delete,KEY`, `pause` (in the first run only) and `fail` (with OUT_OF_LIMITS).
   */
  steps(...steps) {
    runs = 0;
    return kv().update(async (tx) => {
      runs += 1;
      const read = [];
      for (const step of steps) {
        const [verb, key = "", value = ""] = step.split(",");
        if (verb === "get") read.push((await tx.get(key))?.value ?? "-");
        if (verb === "range")
          for (const pair of await tx.range({ prefix: key })) read.push(`${pair.key}=${pair.value}`);
        if (verb === "put") tx.put(key, value);
        if (verb === "delete") tx.delete(key);
        if (verb === "pause" && runs === 1) await pause();
        if (verb === "fail") await kv().get("");
      }
      return read.join(" ");
    }, limits());
  },
  /** Runs concurrent updates of a key whose callbacks never return from their second run. */
  stuck(key, count) {
    const hang = (run: number): unknown => run === 2 && new Promise(() => {});
    return Promise.all(Array.from({ length: Number(count) }, () => increment(kv(), key, hang)));
  },
  /** Runs concurrent updates that each add 1 to a key, and counts their distinct results. */
  async contend(key, count) {
    return new Set(await Promise.all(Array.from({ length: Number(count) }, () => increment(kv(), key)))).size;
  },
  /** Runs concurrent updates with slow callbacks. Returns how many have committed, and the most runs of any update. */
  async backlog(key, count, runMs) {
    runs = 0;
    let mostRuns = 0;
    const work = (run: number): Promise<void> => {
      runs += 1;
      mostRuns = Math.max(mostRuns, run);
      return sleep(Number(runMs));
    };
    const updates = Array.from({ length: Number(count) }, () => increment(kv(), key, work));
    const committed = (await Promise.allSettled(updates)).filter(({ status }) => status === "fulfilled");
    return `${committed.length} ${mostRuns}`;
  },
  /** Starts one update for each list of keys, such as `a,b`, which adds 1 to each key. Returns the runs of all. */
  async burst(...lists) {
    runs = 0;
    const addToEach = (keys: string[]): Promise<void> =>
      kv().update(async (tx) => {
        runs += 1;
        for (const key of keys) tx.put(key, String(Number((await tx.get(key))?.value ?? 0) + 1));
      }, limits());
    await Promise.all(lists.map((list) => addToEach(list.split(","))));
    return runs;
  },
  /** Starts `count` waiters for a lock, which each release it at once. */
  async crowd(name, count, ttlMs) {
    const pass = (): Promise<void> => kv().withLock(name, async () => {}, { ttlMs: Number(ttlMs) });
    return (await Promise.all(Array.from({ length: Number(count) }, pass))).length;
  },
  /** Runs an update whose first two runs wait for another update of the same key. */
  async nested(key) {
    await increment(kv(), key, (run) => run <= 2 && increment(kv(), key));
  },

  /** Caches a namespace of JSON numbers, and lists each key with its value or its error code. */
  /** Prints the keys that a namespace with a codec gets from a scan, its pages, and a watch's first change and batch. */
  async "typed-keys"(prefix, from) {
    const typed = kv().namespace(prefix, { codec: json() });
    const scanned = await Array.fromAsync(typed.scan());
    const paged = (await Array.fromAsync(typed.pages())).flatMap(({ pairs }) => pairs);
    const keys = [...scanned, ...paged].map(({ key }) => key);
    for await (const { key } of typed.watch({ from: Number(from) })) {
      keys.push(key);
      break;
    }
    for await (const { kind, changes } of typed.watchBatches({ from: Number(from) }))
      if (kind === "changes") return [...keys, ...changes.map(({ key }) => key)].join(" ");
    return undefined;
  },
  async numbers(prefix) {
    const numbers = await kv().namespace(prefix, { codec: json<number>() }).cache();
    const words = numbers.entries().map((pair) => {
      try {
        return `${pair.key}=${pair.value}`;
      } catch (error) {
        return `${pair.key}=${(error as KvError).code}`;
      }
    });
    numbers.close();
    return words.join(" ");
  },
});
