import * as assert from "uvu/assert";
import type { KvClient } from "../../../src/kv/index.ts";

/** Of each writer, at most: the machine has more to do than to write. */
const WRITES_PER_S = 20;

/**
 * Clients that each count in a key of their own. Since the store counts its changes too, a write that is lost, or applied
 * twice, is noticed by the next one.
 */
export class CountingWriters {
  /** By revision, from 1 on: all that was ever written. */
  private readonly written = new Map<number, { readonly key: string; readonly value: string }>();
  private readonly counts: number[];
  private readonly ended: Promise<unknown>;
  private isOver = false;

  constructor(clients: readonly KvClient[]) {
    this.counts = clients.map(() => 0);
    this.ended = Promise.all(clients.map((client, i) => this.count(client, i)));
    // Whoever waits for the writers is told; until then it is no unhandled rejection.
    this.ended.catch(() => {});
  }

  /** Resolves when each of them has written some more; rejects when a call has failed. */
  async goOn(writes = 5): Promise<void> {
    const before = [...this.counts];
    const isEnough = (): boolean => this.counts.every((count, i) => count >= before[i]! + writes);
    while (!isEnough()) await Promise.race([this.ended, pause()]);
  }

  /** @returns how many writes there were */
  async stop(): Promise<number> {
    this.isOver = true;
    await this.ended;
    return this.written.size;
  }

  /** Reads back each write as of its revision, and the last one of each key. */
  async requireAll(kv: KvClient): Promise<void> {
    for (const [revision, { key, value }] of this.written)
      assert.is((await kv.get(key, { revision }))?.value.toString(), value, `revision ${revision}`);
    for (const [i, count] of this.counts.entries())
      assert.is((await kv.get(keyOf(i)))?.value.toString(), `${count}`);
  }

  private async count(client: KvClient, writer: number): Promise<void> {
    const key = keyOf(writer);
    while (!this.isOver) {
      const value = `${this.counts[writer]! + 1}`;
      const { revision, keyVersion } = await client.put(key, value);
      assert.is(`${keyVersion}`, value, `${key}: a write was lost, or applied twice`);
      assert.is((await client.get(key))?.value.toString(), value);
      this.counts[writer]! += 1;
      this.written.set(revision, { key, value });
      await pause();
    }
  }
}

function keyOf(writer: number): string {
  return `writer ${writer}`;
}

function pause(): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, 1_000 / WRITES_PER_S));
}
