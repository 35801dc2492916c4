import { randomBytes } from "node:crypto";
import { EventEmitter, once } from "node:events";
import { pathToFileURL } from "node:url";
import type * as Sundial from "../../src/kv/index.ts";
import type { Work, WorkDone } from "../harness/work.ts";
import { runClosedLoop } from "./closed-loop.ts";
import { runOpenLoop } from "./open-loop.ts";
import { keyOf } from "./work-protocol.ts";

const RANGE_PAIRS = 1000;
const LOADED_KEYS = 100;
const WATCHERS_PER_CLIENT = 10;
/** What a record takes besides its value. */
const RECORD_BYTES = 56;

type Operation = (client: number) => Promise<void>;

/** This is taken before the count narrows `Math.random` (`count/lock-step.ts`), so that reads cover all keys. */
const uniform = Math.random;
const random = (below: number): number => Math.floor(uniform() * below);

/** Makes the calls of a `Work` with the `KvClient` of one build. */
export class WorkRunner {
  private readonly work: Work;
  private readonly connections: readonly Sundial.KvClient[];
  private readonly kv: Sundial.KvClient;
  private readonly value: Uint8Array;
  private readonly revisions: number[];
  /** How many puts each watcher has seen. */
  private readonly seen: number[];
  private readonly watchers = new EventEmitter();
  private next = 0;
  private written = 0;
  private valueBytes = 0;
  private holders = 0;

  /**
   * Connects to the servers, starts the watchers and fills the history, if the work asks for them.
   * @param root  the directory of the build
   */
  static async start(root: string, servers: readonly string[], work: Work): Promise<WorkRunner> {
    const { KvClient }: typeof Sundial = await import(pathToFileURL(`${root}/dist/kv/index.js`).href);
    const connections = Array.from(
      { length: work.connections ?? 1 },
      (_, index) => new KvClient({ servers: [servers[index % servers.length]!], timeoutMs: 60_000 }),
    );
    const runner = new WorkRunner(work, connections);
    await runner.startWatchers(() => new KvClient({ servers }));
    if (work.historyPuts !== undefined) await runner.fillHistory(work.historyPuts);
    if (work.kind === "steady") await runner.run(() => runner.next < work.keys, "put");
    return runner;
  }

  private constructor(work: Work, connections: readonly Sundial.KvClient[]) {
    this.work = work;
    this.connections = connections;
    this.kv = connections[0]!;
    this.value = randomBytes(work.valueBytes);
    this.revisions = new Array<number>(work.clients).fill(0);
    this.seen = new Array<number>(work.watchers ?? 0).fill(0);
  }

  /** Makes calls for `durationMs`. Work that fills the store runs until it has written all keys instead. */
  runFor(durationMs: number): Promise<WorkDone> {
    const { kind, keys } = this.work;
    if (kind === "steady") return this.runSteadily(durationMs);
    if (kind === "fill" || kind === "bulk") return this.run(() => this.next < keys);
    const endMs = performance.now() + durationMs;
    return this.run(() => performance.now() < endMs);
  }

  /** Makes exactly `count` calls. */
  runCalls(count: number): Promise<WorkDone> {
    let started = 0;
    return this.run(() => started++ < count);
  }

  /** @throws Error unless the versions of the keys add up to the acknowledged puts */
  async checkWrites(): Promise<void> {
    if (this.written === 0) return;
    let versions = 0;
    for await (const { pairs } of this.kv.pages({ prefix: this.work.prefix }))
      for (const pair of pairs) versions += pair.keyVersion;
    if (versions !== this.written)
      throw new Error(`${this.written} puts were acknowledged, and the keys have ${versions}`);
  }

  private operationOf(kind: Work["kind"]): Operation {
    switch (kind) {
      case "fill":
      case "put":
      case "watch":
        return (client) => this.put(client);
      case "bulk":
      case "load":
        return () => this.load();
      case "steady":
        return (call) => (call % 2 === 0 ? this.put(call) : this.get());
      case "get":
        return () => this.get();
      case "range":
        return () => this.range();
      case "txn":
        return (client) => this.txn(client);
      case "lock":
        return () => this.lock();
    }
  }

  private keyOf(number: number): string {
    return keyOf(this.work, number);
  }

  private wrote(count: number): void {
    this.written += count;
    this.valueBytes += count * this.value.length;
  }

  private async put(client: number): Promise<void> {
    const connection = this.connections[client % this.connections.length]!;
    await connection.put(this.keyOf(this.next++ % this.work.keys), this.value);
    this.wrote(1);
  }

  private async get(): Promise<void> {
    const pair = await this.kv.get(this.keyOf(random(this.work.keys)));
    this.valueBytes += pair!.value.length;
  }

  private async range(): Promise<void> {
    const first = random(this.work.keys - RANGE_PAIRS);
    const { pairs } = await this.kv.range({ start: this.keyOf(first), end: this.keyOf(first + RANGE_PAIRS) });
    for (const pair of pairs) this.valueBytes += pair.value.length;
  }

  private async txn(client: number): Promise<void> {
    const txn = this.kv
      .txn()
      .if(this.keyOf(3 * client))
      .hasRevision(this.revisions[client]!);
    for (let i = 0; i < 3; i++) txn.put(this.keyOf(3 * client + i), this.value);
    this.revisions[client] = (await txn.commit()).revision;
    this.wrote(3);
  }

  private async load(): Promise<void> {
    const txn = this.kv.txn();
    for (let i = 0; i < LOADED_KEYS; i++) txn.put(this.keyOf(this.next++), this.value);
    await txn.commit();
    this.wrote(LOADED_KEYS);
  }

  private async lock(): Promise<void> {
    const lock = await this.kv.lock(this.work.prefix);
    if (++this.holders > 1) throw new Error("two clients hold the lock");
    await Promise.resolve();
    this.holders -= 1;
    await lock.release();
  }

  private async startWatchers(connect: () => Sundial.KvClient): Promise<void> {
    let client = this.kv;
    for (const watcher of this.seen.keys()) {
      if (watcher % WATCHERS_PER_CLIENT === 0) client = connect();
      const batches = client.watchBatches({ prefix: this.work.prefix });
      await batches.next();
      void (async () => {
        for await (const { changes } of batches) {
          for (const change of changes) this.valueBytes += change.value.length;
          this.seen[watcher]! += changes.length;
          if (this.seen[watcher] === this.written) this.watchers.emit("caughtUp");
        }
      })();
    }
  }

  private async fillHistory(historyPuts: number): Promise<void> {
    await this.kv.changeSettings({ historyBytes: historyPuts * (this.value.length + RECORD_BYTES) });
    await this.run(() => this.next < 1.5 * historyPuts, "put");
  }

  private async run(goesOn: () => boolean, kind: Work["kind"] = this.work.kind): Promise<WorkDone> {
    const operation = this.operationOf(kind);
    const beganMs = performance.now();
    this.valueBytes = 0;
    const calls = await runClosedLoop(this.work.clients, goesOn, operation);
    while (this.seen.some((count) => count < this.written)) await once(this.watchers, "caughtUp");
    return { ...calls, seconds: (performance.now() - beganMs) / 1000, valueBytes: this.valueBytes };
  }

  private async runSteadily(durationMs: number): Promise<WorkDone> {
    this.valueBytes = 0;
    const calls = await runOpenLoop(durationMs, this.operationOf("steady"));
    return { operations: calls.length, seconds: durationMs / 1000, valueBytes: this.valueBytes, calls };
  }
}
