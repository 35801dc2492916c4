import {
  KV_SNAPSHOT_HISTORY,
  KV_SNAPSHOT_OPEN,
  KV_SNAPSHOT_READ,
  type KvConsistency,
  type KvSnapshotOpenOk,
  type KvSnapshotOpenRes,
  type KvSnapshotReadArgs,
  type KvSnapshotReadOk,
  KvStatus,
} from "../../gen/kv.ts";
import { SnapshotPartError } from "../../native/snapshot-file/errors.ts";
import type { SnapshotAbout } from "../../native/snapshot-file/header.ts";
import type { SnapshotTally } from "../../native/snapshot-file/tally.ts";
import { SnapshotFileWriter } from "../../native/snapshot-file/writer.ts";
import {
  knowsDeletions,
  type MissingHistory,
  NOTHING_MISSING,
} from "../../native/store/format/record-chain.ts";
import { revisionOf } from "../../native/store/format/record-codec.ts";
import type { Delivery } from "../calls/delivery.ts";
import { KvRefusedError, KvSnapshotError, KvUnavailableError } from "../errors.ts";

/** How often servers may lose a snapshot before a piece of it arrives. */
const OPENINGS_LIMIT = 4;

/** The answer of a server that has opened a snapshot. */
interface Opened {
  readonly cluster: number;
  readonly ok: KvSnapshotOpenOk;
}

/** Calls about snapshots, to whichever server answers. Each rejects with a `KvError` when none does. */
class SnapshotCalls {
  private readonly newDelivery: () => Delivery;
  private readonly consistency: KvConsistency;

  constructor(newDelivery: () => Delivery, consistency: KvConsistency) {
    this.newDelivery = newDelivery;
    this.consistency = consistency;
  }

  /** @param revision  it must have this one at least */
  async open(revision: number): Promise<Opened> {
    const delivery = this.newDelivery();
    const args = { revision, consistency: this.consistency };
    const { header, result }: KvSnapshotOpenRes = await delivery.carryOut(KV_SNAPSHOT_OPEN, args);
    if (result.status !== KvStatus.KV_OK) throw delivery.refusal(result);
    return { cluster: header.cluster, ok: result.ok };
  }

  /** The next piece; undefined when the server that answers has no such snapshot open. */
  async read(args: KvSnapshotReadArgs): Promise<KvSnapshotReadOk | undefined> {
    const delivery = this.newDelivery();
    const { result } = await delivery.carryOut(KV_SNAPSHOT_READ, args);
    if (result.status === KvStatus.KV_OK) return result.ok;
    if (result.status === KvStatus.KV_NOT_FOUND) return undefined;
    throw delivery.refusal(result);
  }

  /**
   * What is missing in it, since history was compacted; undefined when the server that answers has no such
   * snapshot open.
   */
  async missing(id: number): Promise<MissingHistory | undefined> {
    const delivery = this.newDelivery();
    const { result } = await delivery.carryOut(KV_SNAPSHOT_HISTORY, { id });
    if (result.status === KvStatus.KV_OK) return result.ok;
    if (result.status === KvStatus.KV_NOT_FOUND) return undefined;
    throw delivery.refusal(result);
  }
}

/**
 * A backup of the whole store at one revision, as a stream of bytes in the format of `idl/snapshot.x`. The
 * stream can be read only once.
 *
 * ```ts
 * await pipeline(await kv.snapshot(), createWriteStream("backup.sundial"));
 * ```
 *
 * The client holds one chunk of about 1 MiB in memory while it fetches the next chunk. It also holds the
 * store's session table. If a server fails, the download continues from another server. If reading fails with
 * a `KvError`, the bytes read so far are not a valid snapshot.
 */
export class KvSnapshot implements AsyncIterable<Uint8Array> {
  /** The revision of the store in the snapshot. */
  readonly revision: number;
  /** @internal The cluster and the log position that the snapshot comes from. */
  readonly about: SnapshotAbout;
  private readonly calls: SnapshotCalls;
  private readonly sessions: readonly Uint8Array[];
  private readonly file: SnapshotFileWriter;
  private readonly beginning: Beginning;
  /** Where records are read from now. */
  private source: KvSnapshotOpenOk;

  /** Opens a snapshot, and fetches its sessions: they are those of one server at one moment. */
  static async open(newDelivery: () => Delivery, consistency: KvConsistency): Promise<KvSnapshot> {
    const calls = new SnapshotCalls(newDelivery, consistency);
    for (let openings = 0; openings < OPENINGS_LIMIT; openings++) {
      const opened = await calls.open(0);
      const sessions = await sessionsOf(calls, opened.ok);
      const beginning = sessions && (await beginningOf(calls, opened.ok));
      if (sessions !== undefined && beginning !== undefined)
        return new KvSnapshot(calls, opened, sessions, beginning);
    }
    throw lostAgain();
  }

  private constructor(
    calls: SnapshotCalls,
    { cluster, ok }: Opened,
    sessions: readonly Uint8Array[],
    beginning: Beginning,
  ) {
    this.calls = calls;
    this.revision = ok.revision;
    this.source = ok;
    this.sessions = sessions;
    const { id: _, ...position } = ok;
    this.about = { cluster, ...position, missing: beginning.missing };
    this.file = new SnapshotFileWriter(structuredClone(this.about));
    this.beginning = beginning;
  }

  /** The last revision read so far, and the number of keys at that revision. */
  get progress(): Pick<SnapshotTally, "revision" | "keys"> {
    return this.file.tally;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array, void> {
    const { file, revision } = this;
    try {
      yield file.header();
      if (this.sessions.length > 0) yield file.items(this.sessions);
      let asking = Promise.resolve(this.beginning.records);
      for (let next = 1; next <= revision; ) {
        const records = await asking;
        next = revisionOf(records.at(-1)!) + 1;
        asking = this.recordsFrom(next);
        yield file.items(records);
      }
      yield file.end();
    } catch (error) {
      if (error instanceof SnapshotPartError) throw new KvSnapshotError(error.message);
      throw error;
    }
  }

  /** The next records, none past the last one. It may reject when nobody waits for it any more. */
  private recordsFrom(fromRevision: number): Promise<readonly Uint8Array[]> {
    const asking = fromRevision > this.revision ? Promise.resolve([]) : this.fetchFrom(fromRevision);
    asking.catch(() => {});
    return asking;
  }

  private async fetchFrom(fromRevision: number): Promise<readonly Uint8Array[]> {
    for (let openings = 0; openings < OPENINGS_LIMIT; openings++) {
      const { id, sessions: fromSession } = this.source;
      const piece = await this.calls.read({ id, fromSession, fromRevision }).catch((error: unknown) => {
        if (isUnexplained(error)) return undefined;
        throw error;
      });
      // A server that took over may have a later snapshot.
      if (piece !== undefined && piece.records.length > 0)
        return piece.records.filter((record) => revisionOf(record) <= this.revision);
      this.source = (await this.calls.open(this.revision)).ok;
      await this.requireSameFrom(fromRevision);
    }
    throw lostAgain();
  }

  /** Where records are missing, another server has the same ones only when it has compacted as much. */
  private async requireSameFrom(revision: number): Promise<void> {
    const { missing } = this.beginning;
    const { gapsUntil } = missing;
    const now = await this.calls.missing(this.source.id).catch((error: unknown) => {
      // A server of release 0.1.0, which has all records.
      if (gapsUntil === 0) return NOTHING_MISSING;
      throw error;
    });
    if (now === undefined) return;
    const hasSame = now.gapsUntil === gapsUntil || revision > Math.max(now.gapsUntil, gapsUntil);
    if (hasSame && knowsDeletions(missing, revision - 1, now)) return;
    const problem =
      "the snapshot download failed over to a server that has compacted its history differently";
    throw new KvUnavailableError(`${problem}; start the download again`, []);
  }
}

/** undefined: the snapshot was lost in the middle of them. */
async function sessionsOf(
  calls: SnapshotCalls,
  { id, sessions: count }: KvSnapshotOpenOk,
): Promise<readonly Uint8Array[] | undefined> {
  const sessions: Uint8Array[] = [];
  while (sessions.length < count) {
    const piece = await calls.read({ id, fromSession: sessions.length, fromRevision: 1 });
    if (piece === undefined || piece.sessions.length === 0) return undefined;
    sessions.push(...piece.sessions);
  }
  return sessions;
}

/** What a snapshot begins with. */
interface Beginning {
  readonly missing: MissingHistory;
  readonly records: readonly Uint8Array[];
}

/**
 * Servers of release 0.1.0 cannot say what is missing, but they have all records. So the first records are
 * requested at once. A server that lacks some refuses until it was asked what is missing. undefined: the
 * snapshot was lost.
 */
async function beginningOf(calls: SnapshotCalls, ok: KvSnapshotOpenOk): Promise<Beginning | undefined> {
  const { id, sessions: fromSession, revision } = ok;
  if (revision === 0) return { missing: NOTHING_MISSING, records: [] };
  const first = { id, fromSession, fromRevision: 1 };
  try {
    const piece = await calls.read(first);
    return piece && { missing: NOTHING_MISSING, records: piece.records };
  } catch (error) {
    if (!isUnexplained(error)) throw error;
  }
  const missing = await calls.missing(id);
  const piece = missing && (await calls.read(first));
  return missing && piece && { missing, records: piece.records };
}

function isUnexplained(error: unknown): boolean {
  return error instanceof KvRefusedError && error.status === KvStatus.KV_INVALID;
}

function lostAgain(): KvUnavailableError {
  return new KvUnavailableError(
    "the servers repeatedly discarded the snapshot before the download finished",
    [],
  );
}
