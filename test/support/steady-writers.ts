import { setTimeout as sleep } from "node:timers/promises";
import * as assert from "uvu/assert";
import type { KvClient } from "../../src/kv/index.ts";

/** Without it the writers would use all the processor time that the servers leave. */
const PAUSE_MS = 10;

/** Clients that write and read back all the time; none of their calls may fail. */
export class SteadyWriters {
  calls = 0;
  private isOver = false;
  private readonly writers: Promise<void>[];

  constructor(client: KvClient, count: number) {
    this.writers = Array.from({ length: count }, (_, at) => this.write(client, `writer ${at}`));
  }

  async stop(): Promise<void> {
    this.isOver = true;
    await Promise.all(this.writers);
  }

  private async write(client: KvClient, key: string): Promise<void> {
    while (!this.isOver) {
      this.calls += 1;
      const value = `${this.calls}`;
      await client.put(key, value);
      assert.is((await client.get(key))?.value.toString(), value);
      await sleep(PAUSE_MS);
    }
  }
}
