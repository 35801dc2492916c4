import { setTimeout as sleep } from "node:timers/promises";
import type { KvClient } from "../../../src/kv/index.ts";
import { eventually } from "../../support/eventually.ts";

const PREFIX = "load/";
const WRITERS = 4;
const KEYS_PER_WRITER = 100;
/** With this pause, all writers together make up to 80 writes and 80 reads per second. */
const PAUSE_MS = 50;
const VALUE_BYTES_MAX = 8_000;
/** The share of writes that replace a key with a new one, so that the servers must purge deleted keys. */
const RENAMING_SHARE = 0.2;
/** A writer waits for the watch when it is this many writes ahead, which reveals a watch that has gone silent. */
const WATCH_LAG_MAX = 100;

/** The last acknowledged write to a key. */
interface Written {
  readonly key: string;
  readonly value: string;
  readonly revision: number;
}

/** Each writer has its own keys, and numbers its writes from 1. A value starts with the writer's id and that number. */
interface Writer {
  readonly id: number;
  readonly slots: Written[];
  acknowledged: number;
  watched: number;
}

/** A steady load on a bounded number of keys. It checks that each acknowledged write is kept, and is watched once. */
export class Load {
  private readonly kv: KvClient;
  private readonly random: () => number;
  private readonly writers: readonly Writer[] = Array.from({ length: WRITERS }, (_, id) => ({
    id,
    slots: [],
    acknowledged: 0,
    watched: 0,
  }));

  constructor(kv: KvClient, random: () => number) {
    this.kv = kv;
    this.random = random;
  }

  get writes(): number {
    return this.writers.reduce((sum, { acknowledged }) => sum + acknowledged, 0);
  }

  /** Writes until `isOver`, and then checks all keys. Rejects at the first violation. */
  async run(isOver: () => boolean): Promise<void> {
    const { revision } = await this.kv.put("load-started", "");
    const writing = Promise.all(this.writers.map((writer) => this.keepWriting(writer, isOver)));
    await Promise.race([writing, this.watch(revision)]);
  }

  private async keepWriting(writer: Writer, isOver: () => boolean): Promise<void> {
    while (!isOver()) {
      await Promise.all([this.write(writer), sleep(PAUSE_MS)]);
      await this.waitForWatch(writer, writer.acknowledged - WATCH_LAG_MAX);
    }
    for (const written of writer.slots) await this.verify(written);
    await this.waitForWatch(writer, writer.acknowledged);
  }

  private async write(writer: Writer): Promise<void> {
    const number = writer.acknowledged + 1;
    const slot = writer.acknowledged % KEYS_PER_WRITER;
    const previous = writer.slots[slot];
    if (previous !== undefined) await this.verify(previous);
    const isNewKey = previous === undefined || this.random() < RENAMING_SHARE;
    const key = isNewKey ? `${PREFIX}${writer.id}/${number}` : previous.key;
    const value = `${writer.id} ${number} `.padEnd(this.random() * VALUE_BYTES_MAX, "x");
    const { revision } =
      isNewKey && previous !== undefined
        ? await this.kv.txn().delete(previous.key).put(key, value).commit()
        : await this.kv.put(key, value);
    writer.slots[slot] = { key, value, revision };
    writer.acknowledged = number;
  }

  private async verify({ key, value, revision }: Written): Promise<void> {
    const pair = await this.kv.get(key);
    if (pair?.modRevision === revision && pair.value.toString() === value) return;
    const found = pair === undefined ? "is missing" : `has another value or revision (${pair.modRevision})`;
    throw new Error(`the acknowledged write of revision ${revision} is lost: ${key} ${found}`);
  }

  private async watch(from: number): Promise<never> {
    for await (const { kind, value } of this.kv.watch({ prefix: PREFIX, from })) {
      if (kind !== "put") continue;
      const [id, number] = value.toString().split(" ", 2).map(Number);
      const writer = this.writers[id!]!;
      if (number !== writer.watched + 1)
        throw new Error(`the watch delivered write ${number} of writer ${id} after write ${writer.watched}`);
      writer.watched = number;
    }
    throw new Error("the watch of the load has ended");
  }

  private async waitForWatch(writer: Writer, number: number): Promise<void> {
    const what = `the watch delivers write ${number} of writer ${writer.id}`;
    await eventually(what, () => writer.watched >= number || undefined);
  }
}
