import { hash } from "node:crypto";
import { LruCache } from "../../../base/lru-cache.ts";
import type { KvEntriesOptions, KvEntry, KvEntryList } from "../../../kv/client/entries.ts";
import { KvDeniedError, KvError } from "../../../kv/client/errors.ts";
import type { KvClient } from "../../../kv/client/kv-client.ts";
import { KV_KEY_MAX } from "../../../kv/gen/kv.ts";
import { fileError } from "../../../nfs/index.ts";
import { bytesOf } from "./names.ts";

export const MIB: number = 1024 * 1024;
/** What an entry of a map costs beside its data. */
export const ENTRY_BYTES = 128;

/** The keys below a prefix, without it and with a character for each byte. Errors are those of files. Revision 0 is the latest. */
export class Keys {
  private readonly kv: KvClient;
  private readonly prefix: Buffer;
  private readonly onOutage: (error: KvError) => void;
  private readonly byHash = new LruCache<string, string>(16 * MIB, ({ length }) => length + ENTRY_BYTES);

  constructor(kv: KvClient, prefix: Uint8Array, onOutage: (error: KvError) => void) {
    this.kv = kv;
    this.prefix = Buffer.from(prefix);
    this.onOutage = onOutage;
  }

  pathOf({ key }: KvEntry): string {
    return key.toString("latin1", this.prefix.length);
  }

  async entry(path: string, revision: number, values: boolean = false): Promise<KvEntry | undefined> {
    const key = this.keyOf(path);
    return key.length === 0 || key.length > KV_KEY_MAX
      ? undefined
      : this.told(this.kv.entry(key, { revision, values }));
  }

  /** One answer about the keys that begin with `path`. */
  async page(path: string, options: KvEntriesOptions): Promise<KvEntryList> {
    const prefix = this.keyOf(path);
    if (prefix.length > KV_KEY_MAX) return { entries: [], next: undefined, revision: options.revision ?? 0 };
    return (await this.told(this.kv.entries({ ...options, prefix }).next())).value!;
  }

  async hasLevel(path: string, revision: number): Promise<boolean> {
    return (await this.page(path, { revision, limit: 1 })).entries.length > 0;
  }

  /** Stands for a text that is too long for a name or a handle. */
  readonly hashOf = (text: string): string => {
    const digits = hash("sha256", bytesOf(text), "buffer").toString("hex", 0, 16);
    this.byHash.set(digits, text);
    return digits;
  };

  /**
   * The text with a hash. If it is forgotten, it is searched for among what `textsOf` makes of the keys that begin with
   * `path`; those that are passed are remembered too, since after a restart many will be asked for.
   */
  async recall(
    digits: string,
    path: string,
    options: KvEntriesOptions,
    textsOf: (path: string) => readonly string[],
  ): Promise<string | undefined> {
    for (
      let from: Buffer | undefined = Buffer.alloc(0);
      from !== undefined && this.byHash.get(digits) === undefined;
    ) {
      const { entries, next }: KvEntryList = await this.page(path, { ...options, from });
      for (const entry of entries) textsOf(this.pathOf(entry)).forEach(this.hashOf);
      from = next;
    }
    return this.byHash.get(digits);
  }

  private keyOf(path: string): Buffer {
    return Buffer.concat([this.prefix, bytesOf(path)]);
  }

  private async told<Result>(call: Promise<Result>): Promise<Result> {
    try {
      return await call;
    } catch (error) {
      if (error instanceof KvDeniedError) throw fileError("EACCES");
      if (!(error instanceof KvError)) throw error;
      if (error.code === "COMPACTED" || error.code === "FUTURE_REVISION") throw fileError("ESTALE");
      if (error.code === "UNAVAILABLE") this.onOutage(error);
      throw error.code === "UNAVAILABLE" || error.code === "CLOSED" ? fileError("EAGAIN") : error;
    }
  }
}
