import type { KvSnapshot } from "../../src/kv/client/admin/kv-snapshot.ts";
import {
  KvCancelledError,
  type KvClient,
  KvConflictError,
  type KvPair,
  type KvReadOptions,
  KvRefusedError,
  KvUnavailableError,
  KvUncertainError,
  type KvWriteOptions,
} from "../../src/kv/index.ts";
import { backupPairs } from "./backup-pairs.ts";
import type {
  DeleteRequest,
  FailedRead,
  FutureRead,
  GetOutcome,
  PutRequest,
  RangeOutcome,
  SeenPair,
  WriteOutcome,
} from "./histories/event.ts";
import { type HistoryRecorder, shortValue } from "./histories/recorder.ts";
import { inHistory, twinKeys } from "./histories/twins.ts";

/** Who waits for the second of two twins, in a history where nobody waits for two things. */
const SECOND_TWINS = 100_000;

type WriteOptions = Pick<KvWriteOptions, "ifRevision" | "signal">;
type ReadOptions = Pick<KvReadOptions, "revision" | "serializable">;

/** One process of a history: what it asks of a client, and is told, is taken down. One call at a time. */
export class RecordedClient {
  private client: KvClient;
  private nextClient: KvClient | undefined;
  private readonly recorder: HistoryRecorder;
  private readonly process: number;

  constructor(client: KvClient, recorder: HistoryRecorder, process: number) {
    this.client = client;
    this.recorder = recorder;
    this.process = process;
  }

  /** From its next call on it uses this client, and the one before is closed; as if a program was started again. */
  goOnWith(client: KvClient): void {
    this.nextClient?.close();
    this.nextClient = client;
  }

  put(key: string, value: string, options: WriteOptions = {}): Promise<WriteOutcome> {
    const request = { op: "put", key, value: shortValue(value), ...conditionOf(options) } as const;
    return this.write(request, async () => {
      const { revision, prevRevision, keyVersion } = await this.currentClient().put(key, value, options);
      return { kind: "ok", revision, prevRevision, keyVersion };
    });
  }

  delete(key: string, options: WriteOptions = {}): Promise<WriteOutcome> {
    return this.write({ op: "delete", key, ...conditionOf(options) }, async () => {
      const done = await this.currentClient().delete(key, options);
      return done === undefined ? { kind: "notFound" } : { kind: "ok", ...done, keyVersion: 0 };
    });
  }

  /** Puts two keys in one transaction, see `twins.ts`. */
  async putTwins(name: string, values: readonly [string, string]): Promise<WriteOutcome> {
    const [first, second] = twinKeys(name);
    const requestOf = (key: string, value: string): PutRequest => ({
      op: "put",
      key,
      value: shortValue(value),
    });
    const ends = [
      this.recorder.beginWrite(this.process, requestOf(first, values[0])),
      this.recorder.beginWrite(this.process + SECOND_TWINS, requestOf(second, values[1])),
    ];
    const outcome = await this.currentClient()
      .txn()
      .put(first, values[0])
      .put(second, values[1])
      .commit()
      .then(
        ({ revision }): WriteOutcome => ({ kind: "ok", revision, prevRevision: 0, keyVersion: 1 }),
        outcomeOf,
      );
    ends[0]!(outcome.kind === "ok" ? { ...outcome, revision: outcome.revision - 1 } : outcome);
    ends[1]!(outcome);
    return outcome;
  }

  async get(key: string, options: ReadOptions = {}): Promise<GetOutcome> {
    const end = this.recorder.beginGet(this.process, { op: "get", key, ...requestOf(options) });
    const outcome = await this.currentClient()
      .get(key, options)
      .then((pair): GetOutcome => ({ kind: "ok", pair: pair === undefined ? null : seenPair(pair) }), noRead);
    end(outcome);
    return outcome;
  }

  /** The pairs from `start` up to `end` that one answer holds; an empty `end` is that of the store. */
  async range(start: string, end: string, options: ReadOptions = {}): Promise<RangeOutcome> {
    const request = { op: "range", start, end, ...requestOf(options) } as const;
    const finish = this.recorder.beginRange(this.process, request);
    // The history's checks expect every key of the range, including lock entries.
    const outcome = await this.currentClient()
      .range({ start, end, ...options, withLocks: true })
      .then(
        ({ pairs, more, revision }): RangeOutcome => ({
          kind: "ok",
          revision,
          pairs: pairs.map(seenPair),
          more,
        }),
        noRead,
      );
    finish(outcome);
    return outcome;
  }

  /** A backup is a read of all keys. @param open  asks the servers for one */
  async backup(open: () => Promise<KvSnapshot>): Promise<RangeOutcome> {
    const request = { op: "range", start: "", end: "", consistency: "linearizable" } as const;
    const finish = this.recorder.beginRange(this.process, request);
    const read = async (): Promise<RangeOutcome> => {
      const snapshot = await open();
      const pairs = await backupPairs(snapshot);
      return { kind: "ok", revision: snapshot.revision, pairs, more: false };
    };
    const outcome = await read().catch(noRead);
    finish(outcome);
    return outcome;
  }

  /** For the next call: none is under way. */
  private currentClient(): KvClient {
    if (this.nextClient !== undefined) {
      this.client.close();
      this.client = this.nextClient;
      this.nextClient = undefined;
    }
    return this.client;
  }

  private async write(
    request: PutRequest | DeleteRequest,
    carryOut: () => Promise<WriteOutcome>,
  ): Promise<WriteOutcome> {
    const end = this.recorder.beginWrite(this.process, request);
    const outcome = await carryOut().catch(outcomeOf);
    end(outcome);
    return outcome;
  }
}

function conditionOf({ ifRevision }: WriteOptions): Pick<WriteOptions, "ifRevision"> {
  return ifRevision === undefined ? {} : { ifRevision };
}

/** @throws what is no answer to a write that makes sense */
function outcomeOf(error: unknown): WriteOutcome {
  if (error instanceof KvConflictError) return { kind: "conflict", modRevision: error.modRevision };
  if (error instanceof KvUncertainError) return { kind: "unknown" };
  if (error instanceof KvUnavailableError) return { kind: "refused" };
  if (error instanceof KvCancelledError) return { kind: error.uncertain ? "unknown" : "refused" };
  if (error instanceof KvRefusedError && error.code === "NO_SPACE") return { kind: "refused" };
  throw error;
}

function noRead(error: unknown): FailedRead | FutureRead {
  if (error instanceof KvUnavailableError || error instanceof KvCancelledError) return { kind: "failed" };
  if (error instanceof KvRefusedError && error.code === "FUTURE_REVISION") return { kind: "future" };
  const isGone = error instanceof KvRefusedError && error.message.includes("history was compacted");
  if (isGone) return { kind: "failed" };
  throw error;
}

function requestOf({ revision, serializable }: ReadOptions) {
  const consistency = serializable === true ? "serializable" : "linearizable";
  return { consistency, ...(revision === undefined ? {} : { at: revision }) } as const;
}

function seenPair({ key, value, createRevision, modRevision, keyVersion }: KvPair): SeenPair {
  const name = key.toString("latin1");
  return inHistory({ key: name, value: shortValue(value), createRevision, modRevision, keyVersion });
}
