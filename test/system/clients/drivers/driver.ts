/** The driver of `KvClient`; see `../driver.ts`. */
import { once } from "node:events";
import { createInterface } from "node:readline";
import {
  certificates,
  type KvBatch,
  type KvCallOptions,
  KvClient,
  KvError,
  type KvLock,
  type KvNamespace,
  type KvTypedBatch,
} from "../../../../src/kv/index.ts";
import { hookCommands } from "./hook-commands.ts";
import { logCommands } from "./log-commands.ts";
import { jobOptions, recipeCommands } from "./recipe-commands.ts";
import { settingsCommands } from "./settings-commands.ts";
import { valueCommands } from "./value-commands.ts";

const [servers = "", timeoutMs, tryTimeoutMs, certs = ""] = process.argv.slice(2);
const clientOptions = {
  servers: servers.split(","),
  timeoutMs: Number(timeoutMs),
  tryTimeoutMs: Number(tryTimeoutMs) || undefined,
  ...(certs === "" ? {} : { transport: certificates(certs) }),
};
let kv = new KvClient(clientOptions);
/** The target of `put`, `get`, `get-many`, `scan`, `count`, `clear`, `reserve`, `watch`, `lock` and `fenced`. */
const scope = (): KvClient | KvNamespace => namespace ?? kv;
let namespace: KvNamespace | undefined;
const outages: string[] = [];
let batches: AsyncGenerator<KvBatch | KvTypedBatch, void>;
let holders: ReturnType<KvClient["holders"]>;
let lease: Awaited<ReturnType<KvClient["leases"]["grant"]>>;
let lock: KvLock;
/** The limits for the command that is starting. */
let limits: KvCallOptions = {};
let withLocks = false;
let watchController: AbortController;
let background: { readonly answer: Promise<string>; readonly controller: AbortController };

const lost = async ({ signal }: KvLock): Promise<void> =>
  void (signal.aborted || (await once(signal, "abort")));

const ifRevision = (text: string | undefined): object =>
  text === undefined ? {} : { ifRevision: Number(text) };

const COMMANDS: Record<string, (...words: string[]) => Promise<unknown>> = {
  ...recipeCommands(
    () => kv,
    () => limits,
  ),
  ...settingsCommands(
    () => kv,
    () => limits,
    jobOptions,
  ),
  ...logCommands(() => kv, scope),
  ...valueCommands(() => kv),
  ...hookCommands((words) => answerTo(words, limits)),
  async "report-calls-and-lock-waits"() {
    kv.close();
    kv = new KvClient({ ...clientOptions, reportLockWaits: true });
    await COMMANDS["report-calls"]!();
  },
  put: async (key, value, revision) =>
    (await scope().put(key, value, { ...limits, ...ifRevision(revision) })).revision,
  expiring: async (key, ttlMs, revision) =>
    (await kv.put(key, "", { ttlMs: Number(ttlMs), ...ifRevision(revision) })).revision,
  get: async (key, revision = "0") =>
    (await scope().get(key, { ...limits, revision: Number(revision) }))?.value,
  delete: async (key, revision) => (await kv.delete(key, ifRevision(revision))) !== undefined,
  update: async (key, value) => (await kv.put(key, value, { ifExists: true })).revision,
  async misuse(key) {
    const outcomes = await Promise.allSettled([
      kv.put(key, "", { lease: "0123456789abcdef", ttlMs: 60_000 }),
      kv.put(key, "", { ifExists: true, ifRevision: 1 }),
      kv.count({ prefix: key, separator: "/" } as object),
      kv.get(key, { limit: 1 } as object),
    ]);
    const isInvalid = (error: unknown): boolean => error instanceof TypeError || error instanceof RangeError;
    return outcomes.filter((outcome) => outcome.status === "rejected" && isInvalid(outcome.reason)).length;
  },
  "add-existing": (key) => kv.add(key, 1, { ifExists: true }),
  add: (key) => kv.add(key, 1, limits),
  async race(key, count) {
    return new Set(await Promise.all(Array.from({ length: Number(count) }, () => kv.add(key, 1)))).size;
  },
  async scan(prefix, limit, reverse) {
    const pairs = [];
    for await (const { key, value } of scope().scan({
      prefix,
      withLocks,
      limit: Number(limit),
      reverse: reverse !== undefined,
    }))
      pairs.push(`${key}=${value}`);
    return pairs.join(" ");
  },
  async levels(prefix) {
    const keys = [];
    for await (const { entries } of kv.list({ prefix, separator: "/", withLocks }))
      keys.push(...entries.map(({ key }) => key));
    return keys.join(" ");
  },
  count: (prefix) => scope().count({ prefix, withLocks }),
  clear: (prefix) => scope().deleteRange({ prefix, withLocks }),
  /** In one transaction, deletes a prefix, and then puts and reads the key `new` under it. */
  async replace(prefix) {
    const key = `${prefix}new`;
    const { results } = await kv.txn().deleteRange({ prefix, withLocks }).put(key, "new").get(key).commit();
    return `${results[0]} ${results[1]?.value}`;
  },
  /** Deletes a range without its lock entries and increments a key, in one transaction. */
  async "spare-and-add"(prefix, key) {
    await kv.txn().deleteRange({ prefix }).add(key, 1).commit();
  },
  /** Sets the option for all later `scan`, `levels`, `entries`, `count`, `watch`, `clear` and `replace` commands. */
  async "with-locks"() {
    withLocks = true;
  },
  async "lock-entries"(prefix) {
    const keys = [];
    for await (const { entries } of kv.entries({ prefix, withLocks: true }))
      keys.push(...entries.filter(({ isLock }) => isLock).map(({ key }) => key));
    return keys.join(" ");
  },
  async reserve(key, value) {
    const done = await scope().txn().if(key).isMissing().put(key, value).else().get(key).commit();
    return done.branch === 0 ? "reserved" : done.results[0]?.value;
  },
  async watch(prefix, after) {
    watchController = new AbortController();
    batches = scope().watchBatches({
      prefix,
      withState: true,
      withLocks,
      after,
      signal: watchController.signal,
    });
  },
  /** The next batch that is not progress: its kind and position, and those of each change. */
  async next() {
    let batch: KvBatch | KvTypedBatch;
    do batch = (await batches.next()).value!;
    while (batch.kind === "progress");
    const changes = batch.changes.map(
      ({ kind, key, value, position }) => ` ${kind},${key},${value ?? ""}@${position}`,
    );
    return `${batch.kind}@${batch.position}${changes.join("")}`;
  },
  async lease(ttlMs) {
    lease = await kv.leases.grant(Number(ttlMs));
  },
  leased: async (key, revision) => (await kv.put(key, "", { lease, ...ifRevision(revision) })).revision,
  end: async () => void (await lease.end()),
  async lock(name, ttlMs, value, noWait) {
    lock = await scope().lock(name, {
      ttlMs: Number(ttlMs),
      value,
      waitMs: noWait ? 0 : limits.timeoutMs,
      signal: limits.signal,
    });
    return lock.ticket;
  },
  async "lock-with-limit"(name, limit, noWait) {
    lock = await scope().lock(name, { ttlMs: 600_000, limit: Number(limit), waitMs: noWait ? 0 : undefined });
    return lock.ticket;
  },
  held: async () => lock.isHeld,
  stopping: async () => lock.stopping.aborted,
  lost: () => lost(lock),
  fenced: async (key) => (await scope().txn().if(lock.place).exists().put(key, "").commit()).revision,
  release: () => lock.release(),
  async observe(name) {
    holders = kv.holders(name);
  },
  holder: async () => (await holders.next()).value?.value,
  close: async () => kv.close(),
  /** Replaces the client with a client of these servers. */
  async servers(addresses) {
    kv.close();
    kv = new KvClient({ ...clientOptions, servers: addresses.split(",") });
  },
  /** Sets an environment variable. The value is percent-encoded. */
  async setenv(name, value = "") {
    process.env[name] = decodeURIComponent(value);
  },
  /** Replaces the client with one that is given no servers, or else returns the variable that its error names first. */
  async "from-environment"(directory = "") {
    kv.close();
    try {
      kv = directory === "" ? new KvClient() : new KvClient({ certs: decodeURIComponent(directory) });
      return undefined;
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
      return `names ${/SUNDIAL_\w+/.exec(error.message)}`;
    }
  },
  /** The texts of a namespace's keys. The last word is the number of different texts. */
  async "key-texts"(prefix) {
    const space = kv.namespace(prefix);
    const pairs = await Array.fromAsync(space.scan());
    const words = pairs.map(({ keyText }) => (keyText.isWellFormed() ? keyText : "binary"));
    return `${words.join(" ")} ${new Set(pairs.map(({ keyText }) => keyText)).size}`;
  },
  /** Replaces the client with one that prefers the nearest server. */
  async nearest() {
    kv.close();
    kv = new KvClient({ ...clientOptions, preferNearest: true });
  },
  /** Replaces the client with one that discovers the members. */
  async discover() {
    kv.close();
    kv = new KvClient({ ...clientOptions, discoverMembers: true });
  },
  /** Replaces the client with one that records the calls of its outage callback. */
  async "report-outages"() {
    kv.close();
    kv = new KvClient({ ...clientOptions, onOutage: (error) => outages.push(error ? "down" : "up") });
  },
  /** Like `report-outages`, but the callback throws after it has recorded each call. */
  async "report-outages-and-fail"() {
    kv.close();
    const onOutage = (error: unknown): never => {
      outages.push(error ? "down" : "up");
      throw new Error("a bug in the callback");
    };
    kv = new KvClient({ ...clientOptions, onOutage });
  },
  outages: async () => outages.join(" "),
  /** Enters a namespace of bytes, within the current namespace if there is one. */
  async namespace(prefix) {
    namespace = scope().namespace(prefix);
  },
  "get-many": async (...keys) => (await scope().getMany(keys)).map((pair) => pair?.value ?? "-").join(" "),
  /** A transaction whose first branch needs the key `flag`. It returns the branch that ran. */
  async "txn-keeping"(flag, first, second) {
    const keepLease = true;
    const txn = kv.txn().if(flag).exists().put(first, "first", { keepLease });
    return (await txn.else().put(second, "second", { keepLease }).commit()).branch;
  },
  "put-keeping": async (key, value) => (await kv.put(key, value, { keepLease: true })).revision,
  "add-expiring": (key, ttlMs) => kv.add(key, 1, { ttlMs: Number(ttlMs) }),
  shutdown: () => kv.shutdown(),
  /** Ends the client as a program in this language usually does. */
  leave: () => kv[Symbol.asyncDispose](),
  /** Holds a lock until the end of a block, in which `deleter` ("nobody", "holder" or "other") deletes its entry. */
  async scoped(name, deleter) {
    await using other = new KvClient(clientOptions);
    await using own = await kv.lock(name, { ttlMs: 600_000 });
    if (deleter !== "nobody") await (deleter === "holder" ? kv : other).delete(own.place);
  },
  "shutdown-soon": async () => void kv.shutdown(),
  /** Runs concurrent loops of additions, each until its first error. */
  async writers(key, count) {
    let successes = 0;
    const write = async (): Promise<never> => {
      for (; ; successes++) await kv.add(key);
    };
    const codes = Array.from({ length: Number(count) }, () => write().catch(({ code }: KvError) => code));
    const distinct = new Set(await Promise.all(codes));
    return `${successes} ${[...distinct].sort().join()}`;
  },
  /** Blocks each further turn of the event loop. */
  async busy(turnMs) {
    const block = (): void => {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, Number(turnMs));
      setImmediate(block);
    };
    setImmediate(block);
  },
  "shutdown-within": (timeoutMs) => kv.shutdown({ timeoutMs: Number(timeoutMs) }),
  /** Runs a command with a deadline. For `lock`, this limits the wait. */
  within: (timeoutMs, ...words) => answerTo(words, { timeoutMs: Number(timeoutMs) }),
  /** Runs a command in the background. `cancel` and `result` refer to it. */
  async start(...words) {
    const controller = words[0] === "next" ? watchController : new AbortController();
    background = { controller, answer: answerTo(words, { signal: controller.signal }) };
  },
  cancel: async () => background.controller.abort(),
  result: () => background.answer,
  async bulk(prefix, count, bytes) {
    const value = Buffer.alloc(Number(bytes));
    await Promise.all(Array.from({ length: Number(count) }, (_, at) => kv.put(prefix + at, value)));
    return count;
  },
  size: async (key) => (await kv.get(key))?.value.length,
  /** Writes three keys from one buffer, and reads them back. */
  async reuse(prefix) {
    const buffer = Buffer.alloc(1);
    const txn = kv.txn();
    for (const letter of "abc") txn.put(prefix + letter, buffer.fill(letter));
    await txn.commit();
    const values = [];
    for (const letter of "abc") values.push((await kv.get(prefix + letter))?.value);
    return values.join("");
  },
  "lease-held": async () => !lease.signal.aborted,
  async keep(id) {
    const kept = await kv.leases.keep(id);
    if (kept === undefined) return "error GONE";
    lease = kept;
    return undefined;
  },
  /** Runs a block under a lock. The block ends normally once the lock is lost. */
  guarded: (name, ttlMs) => kv.withLock(name, lost, { ttlMs: Number(ttlMs) }),
  /** Runs a block that deletes its own lock entry, and returns whether the lock was still held after that. */
  resign: (name, how) =>
    kv.withLock(name, async (own) => {
      if (how === "delete") await kv.delete(own.place);
      if (how === "txn") await kv.txn().if(own.place).exists().delete(own.place).commit();
      if (how === "untaken") await kv.txn().if(own.place).isMissing().delete(own.place).else().commit();
      return own.isHeld;
    }),
  async history(key) {
    const words = [];
    for await (const { changes } of kv.history(key))
      words.push(...changes.map(({ kind, value }) => `${kind},${value}`));
    return words.join(" ");
  },
  async entries(prefix) {
    const words = [];
    for await (const { entries } of kv.entries({ prefix, withLocks }))
      words.push(...entries.map(({ key, size }) => `${key}=${size}`));
    return words.join(" ");
  },
};

async function answerTo(
  [command = "", ...words]: readonly string[],
  options: KvCallOptions,
): Promise<string> {
  limits = options;
  try {
    return String((await COMMANDS[command]!(...words)) ?? "-");
  } catch (error) {
    if (!(error instanceof KvError)) throw error;
    console.error(error.message);
    return `error ${error.code}`;
  }
}

for await (const line of createInterface(process.stdin)) console.log(await answerTo(line.split(" "), {}));
process.exit();
