import { KvSnapshot } from "../../../src/kv/client/admin/kv-snapshot.ts";
import type { KvClient } from "../../../src/kv/client/kv-client.ts";
import { KV_SNAPSHOT_OPEN, KvConsistency } from "../../../src/kv/gen/kv.ts";
import type { HistoryRecorder } from "../../support/histories/recorder.ts";
import { RecordedClient } from "../../support/recorded-client.ts";
import type { SimulatedClock } from "../../support/simulated/clock.ts";
import type { Dice } from "./dice.ts";

/** How often a program does each thing with `KvClient`, compared with the others. */
export interface ProgramMix {
  readonly put: number;
  readonly delete: number;
  /** Reads a key, and changes it unless somebody else was quicker. */
  readonly conditionalPut: number;
  readonly conditionalDelete: number;
  readonly get: number;
  readonly serializableGet: number;
  /** Reads a key as it was, or will be. */
  readonly pastGet: number;
  /** Reads many keys as of one revision, in as many answers as it takes. */
  readonly range: number;
  /** Several calls at once. */
  readonly together: number;
  /** Does not wait for the outcome of a write. */
  readonly abortedPut: number;
  /** Saves the whole store, and reads what it has got. */
  readonly backup: number;
}

export interface ProgramParts {
  readonly client: KvClient;
  readonly recorder: HistoryRecorder;
  /** Tells it from others in the history. */
  readonly number: number;
  readonly clock: SimulatedClock;
  readonly dice: Dice;
  readonly mix: ProgramMix;
  readonly keys: number;
  readonly nextValue: () => string;
  /** A backup is complete. */
  readonly onBackup: () => void;
  /** Whether the workload has ended. */
  readonly isOver: () => boolean;
}

const CALLS_TOGETHER = 3;
const ABORTED_WITHIN_MS = 100;
/** Who reads many keys loses patience after so many answers: some may hold a single large value each. */
const PAGES_LIMIT = 20;

/** A program that uses `KvClient`. What it asks and is told is taken down. */
export class Program {
  private readonly parts: ProgramParts;
  private readonly client: RecordedClient;
  /** The latest revision that it has heard of. */
  private revision = 0;

  constructor(parts: ProgramParts) {
    this.parts = parts;
    this.client = new RecordedClient(parts.client, parts.recorder, parts.number);
  }

  async operate(): Promise<void> {
    const { dice, mix } = this.parts;
    const name = dice.weigh(mix);
    if (name !== "together") return this[name](this.anyKey());
    const { together: _, ...others } = mix;
    const calls = Array.from({ length: CALLS_TOGETHER }, () => dice.weigh(others));
    await Promise.all(calls.map((call) => this[call](this.anyKey())));
  }

  end(): void {
    this.parts.client.close();
  }

  private anyKey(): string {
    return `k${this.parts.dice.between(1, this.parts.keys)}`;
  }

  private async put(key: string, ifRevision?: number, signal?: AbortSignal): Promise<void> {
    const condition = ifRevision === undefined ? {} : { ifRevision };
    const options = signal === undefined ? condition : { ...condition, signal };
    const outcome = await this.client.put(key, this.parts.nextValue(), options);
    if (outcome.kind === "ok") this.heardOf(outcome.revision);
  }

  private async delete(key: string, ifRevision?: number): Promise<void> {
    const outcome = await this.client.delete(key, ifRevision === undefined ? {} : { ifRevision });
    if (outcome.kind === "ok") this.heardOf(outcome.revision);
  }

  private async get(key: string): Promise<void> {
    await this.look(key);
  }

  /** Returns the revision that last changed the key; undefined: no answer. */
  private async look(key: string, serializable: boolean = false): Promise<number | undefined> {
    const outcome = await this.client.get(key, { serializable });
    if (outcome.kind !== "ok") return undefined;
    const { modRevision } = outcome.pair ?? { modRevision: 0 };
    this.heardOf(modRevision);
    return modRevision;
  }

  private async conditionalPut(key: string): Promise<void> {
    const seen = await this.look(key);
    if (seen !== undefined) await this.put(key, seen);
  }

  private async conditionalDelete(key: string): Promise<void> {
    const seen = await this.look(key);
    if (seen !== undefined) await this.delete(key, seen);
  }

  private async serializableGet(key: string): Promise<void> {
    await this.look(key, true);
  }

  private async pastGet(key: string): Promise<void> {
    const { dice } = this.parts;
    const revision = dice.between(1, this.revision + 1);
    await this.client.get(key, { revision, serializable: dice.oneIn(2) });
  }

  private async range(key: string): Promise<void> {
    const { dice } = this.parts;
    const [start, end] = [dice.oneIn(2) ? key : "", dice.oneIn(3) ? "k5" : ""];
    const serializable = dice.oneIn(3);
    const isOfPast = this.revision > 0 && dice.oneIn(3);
    const at = isOfPast ? { revision: dice.between(1, this.revision) } : {};
    let page = await this.client.range(start, end, { serializable, ...at });
    for (let pages = 1; page.kind === "ok" && page.more && pages < PAGES_LIMIT; pages++) {
      // The simulator waits only for the last calls, and each further page may take a whole call timeout.
      if (this.parts.isOver()) break;
      const next = `${page.pairs.at(-1)!.key}\0`;
      page = await this.client.range(next, end, { serializable, revision: page.revision });
    }
    if (page.kind === "ok") this.heardOf(page.revision);
  }

  private async abortedPut(key: string): Promise<void> {
    const { clock, dice } = this.parts;
    const controller = new AbortController();
    const takeBack = clock.after(dice.fraction(0, ABORTED_WITHIN_MS), () => controller.abort());
    await this.put(key, undefined, controller.signal);
    takeBack();
  }

  private async backup(): Promise<void> {
    const { client } = this.parts;
    // As `KvClient.snapshot`, which loads the code for it at that moment: nobody could say when that is done.
    const open = (): Promise<KvSnapshot> =>
      KvSnapshot.open(() => client["delivery"](KV_SNAPSHOT_OPEN, {}), KvConsistency.KV_LINEARIZABLE);
    const outcome = await this.client.backup(open);
    if (outcome.kind !== "ok") return;
    this.heardOf(outcome.revision);
    this.parts.onBackup();
  }

  private heardOf(revision: number): void {
    this.revision = Math.max(this.revision, revision);
  }
}
