import { toLatin1 } from "../protocol/model/latin1.ts";
import { frontOfQueue, readAtOnce } from "./lock-limits.ts";
import type { EtcdParts } from "./reader.ts";

/** Reads the holders of a lock with a limit above 1, with one request at a time for all of its waiters. */
export class HolderReads {
  readonly limit: number;
  /** The number of waiters that use this object. */
  users = 0;
  private readonly parts: EtcdParts;
  private readonly name: Uint8Array;
  private running: Promise<unknown> = Promise.resolve();
  private next: Promise<ReadonlySet<string>> | undefined;

  constructor(parts: EtcdParts, name: Uint8Array, limit: number) {
    this.parts = parts;
    this.name = name;
    this.limit = limit;
  }

  /** Returns the holders' keys in latin1, from a read that starts after this call. Rejects with `Refused`. */
  read(): Promise<ReadonlySet<string>> {
    this.next ??= this.running.then(() => {
      const reading = this.readNow();
      this.next = undefined;
      this.running = reading.catch(() => {});
      return reading;
    });
    return this.next;
  }

  private async readNow(): Promise<ReadonlySet<string>> {
    const { parts, name, limit } = this;
    const front = await readAtOnce(parts, parts.etcd.newCall(), (reader) =>
      frontOfQueue(reader, name, limit),
    );
    return new Set(front.holders.map(({ key }) => toLatin1(key)));
  }
}
