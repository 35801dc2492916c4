import { KvRefusedError, KvUnavailableError } from "../../src/kv/client/errors.ts";
import type { KvClient } from "../../src/kv/client/kv-client.ts";
import type { KvChange } from "../../src/kv/client/watches/watch.ts";
import { StoreRecordKind } from "../../src/kv/gen/store.ts";
import { modRevisionOf } from "../../src/kv/native/store/change.ts";
import type { MvccStore } from "../../src/kv/native/store/mvcc-store.ts";
import { rangeOf } from "./store-calls.ts";

/** What was heard without a gap that would be allowed. */
interface Story {
  /** The first revision of interest; undefined: it begins with the state of some revision. */
  readonly from: number | undefined;
  readonly changes: KvChange[];
}

/** A program that watches the keys with a prefix for as long as it may, and remembers what it was told. */
export class WatchingProgram {
  private readonly client: KvClient;
  private readonly prefix: string;
  private readonly stories: Story[] = [];
  private current: AsyncGenerator<KvChange, void> | undefined;
  private isOver = false;

  constructor(client: KvClient, prefix: string) {
    this.client = client;
    this.prefix = prefix;
  }

  /** How many changes it has heard of. */
  get heard(): number {
    return this.stories.reduce((sum, { changes }) => sum + changes.length, 0);
  }

  /** The last revision that it has heard of; 0: of none. */
  get revision(): number {
    return Math.max(0, ...(this.stories.at(-1)?.changes ?? []).map(({ modRevision }) => modRevision));
  }

  /**
   * Watches until `stop`. Where no server answers it goes on behind the last change, and where history is gone it begins anew with the
   * state, as programs do.
   * @param from  the first revision of interest; undefined: it begins with the state
   */
  async run(from: number | undefined): Promise<void> {
    let next = from;
    while (!this.isOver) {
      if (next === undefined || this.stories.length === 0) this.stories.push({ from: next, changes: [] });
      const { changes } = this.stories.at(-1)!;
      try {
        await this.listen(next, changes);
      } catch (error) {
        // The state is read in pages, as of a revision that may be compacted meanwhile.
        const isGone = error instanceof KvRefusedError && ["COMPACTED", "INVALID"].includes(error.code);
        if (!isGone && !(error instanceof KvUnavailableError)) throw error;
        const last = changes.at(-1);
        // Half of a state, or a state without a change behind it, does not say from where to go on.
        if (isGone || (next === undefined && (last === undefined || last.kind === "state"))) next = undefined;
        else next = last === undefined ? next : last.modRevision + 1;
      }
    }
  }

  async stop(): Promise<void> {
    this.isOver = true;
    await this.current?.return();
    this.client.close();
  }

  /** What was told otherwise than it happened; undefined: nothing was. @param whole  a store with all its history */
  problem(whole: MvccStore): string | undefined {
    for (const { from, changes } of this.stories) {
      const heard = changes.filter(({ kind }) => kind !== "state");
      const first = from ?? heard[0]?.modRevision;
      const last = heard.at(-1)?.modRevision;
      if (first === undefined || last === undefined) continue;
      const state = changes.filter(({ kind }) => kind === "state").map(textOf);
      const texts = [...state, ...heard.map(textOf)];
      const expected = [
        ...(from === undefined ? this.stateBefore(whole, first) : []),
        ...this.changesOf(whole, first, last),
      ];
      const at = expected.findIndex((text, i) => text !== texts[i]);
      if (at !== -1) return `a watcher hears ${texts[at] ?? "nothing"} instead of ${expected[at]}`;
      if (texts.length > expected.length) return `a watcher hears ${texts[expected.length]} once more`;
    }
    return undefined;
  }

  private async listen(from: number | undefined, changes: KvChange[]): Promise<void> {
    const { client, prefix } = this;
    this.current = client.watch({
      prefix,
      withLocks: true,
      ...(from === undefined ? { withState: true } : { from }),
    });
    for await (const change of this.current) changes.push(change);
  }

  private changesOf(whole: MvccStore, first: number, last: number): string[] {
    const texts: string[] = [];
    whole.changes.scan(whole.changes.firstWith(first), last, (change) => {
      const { kind, key, value } = change;
      const name = kind === StoreRecordKind.STORE_PUT ? "put" : "delete";
      const text = textOf({
        kind: name,
        modRevision: modRevisionOf(change),
        key: Buffer.from(key),
        value: Buffer.from(value),
      });
      if (Buffer.from(key).toString().startsWith(this.prefix)) texts.push(text);
      return true;
    });
    return texts;
  }

  private stateBefore(whole: MvccStore, revision: number): string[] {
    const before = whole.changes.firstWith(revision) - 1;
    if (before === 0) return [];
    const all = { limit: Number.POSITIVE_INFINITY, limitBytes: Number.POSITIVE_INFINITY };
    const none = new Uint8Array(0);
    return rangeOf(whole, { start: none, end: none, ...all, revision: before })
      .pairs.filter(({ key }) => Buffer.from(key).toString().startsWith(this.prefix))
      .map(({ key, value, modRevision }) =>
        textOf({ kind: "state", modRevision, key: Buffer.from(key), value: Buffer.from(value) }),
      );
  }
}

function textOf({
  kind,
  modRevision,
  key,
  value,
}: Pick<KvChange, "kind" | "modRevision" | "key" | "value">): string {
  return `${kind} ${key} ${modRevision} ${value.toString("latin1")}`;
}
