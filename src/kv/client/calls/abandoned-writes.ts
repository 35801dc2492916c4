import { KV_SESSION_MIN_MS, KV_TXN, type KvBranch, KvOpKind, KvStatus } from "../../gen/kv.ts";
import { Deadline } from "../../platform/deadline.ts";
import type { Clock } from "../../platform/ports.ts";
import { toLatin1 } from "../../protocol/model/latin1.ts";
import { throwIfAborted } from "../arguments/read-arguments.ts";
import { KvUnavailableError } from "../errors.ts";
import type { Delivery } from "./delivery.ts";
import type { SessionPool, WriteSession } from "./session-pool.ts";

/** The part of a write's arguments that names its keys. Other writes, such as lock requests, have neither field. */
export interface WrittenKeys {
  readonly key?: Uint8Array;
  readonly branches?: readonly KvBranch[];
}

/** The abandoned writes of one session. */
interface Abandoned {
  /** The sequence of the latest one. Barring it bars the others too. */
  readonly sequence: number;
  readonly keys: Set<string>;
  readonly atMs: number;
  /** The request in flight that bars them. All writes that need it share it. */
  barring: Promise<void> | undefined;
}

/** Stands for the keys of a range deletion. No real key is empty. */
const ANY_KEY = "";
const NO_CHANGE: readonly KvBranch[] = [{ checks: [], ops: [] }];
/** After these responses, the sequence is used up: by this request, by the write itself, or together with its session. */
const BARRED: readonly KvStatus[] = [
  KvStatus.KV_OK,
  KvStatus.KV_INVALID,
  KvStatus.KV_SEQUENCE_OLD,
  KvStatus.KV_SESSION_EXPIRED,
];

/**
 * Remembers the writes that were sent and then given up, because a copy of them may still arrive (rule 10.1). Such a
 * write is barred once the servers have recorded its sequence number, or a higher one, for another write.
 */
export class AbandonedWrites {
  private readonly clock: Clock;
  private readonly pool: SessionPool;
  private readonly newDelivery: (timeoutMs: number) => Delivery;
  /** In the order of `atMs`. */
  private readonly bySession = new Map<WriteSession, Abandoned>();
  private readonly byKey = new Map<string, Set<WriteSession>>();

  /** @param newDelivery  prepares a KV_TXN that counts as a read, and that needs no slot among the client's writes */
  constructor(clock: Clock, pool: SessionPool, newDelivery: (timeoutMs: number) => Delivery) {
    this.clock = clock;
    this.pool = pool;
    this.newDelivery = newDelivery;
  }

  get isEmpty(): boolean {
    return this.bySession.size === 0;
  }

  add(session: WriteSession, sequence: number, write: WrittenKeys): void {
    this.forgetOld();
    const keys = this.bySession.get(session)?.keys ?? new Set();
    for (const key of keysOf(write)) {
      keys.add(key);
      this.byKey.getOrInsertComputed(key, () => new Set()).add(session);
    }
    this.bySession.delete(session);
    this.bySession.set(session, { sequence, keys, atMs: this.clock.nowMs(), barring: undefined });
  }

  /** Forgets the session's writes up to `sequence`, which can no longer be applied. */
  noteBarred(session: WriteSession, sequence: number): void {
    const abandoned = this.bySession.get(session);
    if (abandoned === undefined || abandoned.sequence > sequence) return;
    this.bySession.delete(session);
    for (const key of abandoned.keys) {
      const sessions = this.byKey.get(key)!;
      sessions.delete(session);
      if (sessions.size === 0) this.byKey.delete(key);
    }
  }

  /**
   * Bars the abandoned writes that share a key with `write`. Returns undefined if there are none.
   * @param own  the session of `write`, whose higher sequence number bars that session's earlier writes by itself
   */
  barBefore(write: WrittenKeys, own: WriteSession, delivery: Delivery): Promise<void> | undefined {
    this.forgetOld();
    const keys = keysOf(write);
    if (keys.length === 0) return undefined;
    const sessions = new Set(
      keys.includes(ANY_KEY)
        ? this.bySession.keys()
        : [ANY_KEY, ...keys].flatMap((key) => [...(this.byKey.get(key) ?? [])]),
    );
    sessions.delete(own);
    if (sessions.size === 0) return undefined;
    return this.bar([...sessions], new Deadline(this.clock, delivery.remainingMs(), delivery.limits.signal));
  }

  barAll(timeoutMs: number): Promise<void> {
    this.forgetOld();
    return this.bar([...this.bySession.keys()], new Deadline(this.clock, timeoutMs));
  }

  /** The requests outlive a caller that cancels, so that the next write does not have to start them again. */
  private async bar(sessions: readonly WriteSession[], deadline: Deadline): Promise<void> {
    throwIfAborted(deadline);
    const barring = Promise.all(sessions.map((session) => this.barSession(session, deadline)));
    if ((await deadline.race(barring)) !== undefined) return;
    throwIfAborted(deadline);
    throw new KvUnavailableError(
      "the request was not sent, because no server has confirmed in time that an earlier, uncertain write has ended",
      [],
    );
  }

  private async barSession(session: WriteSession, deadline: Deadline): Promise<void> {
    // Another caller's request may have a shorter timeout, so its failure is not final.
    await this.bySession.get(session)?.barring?.catch(() => {});
    const abandoned = this.bySession.get(session);
    if (abandoned === undefined) return;
    abandoned.barring ??= this.useUp(session, abandoned, Math.max(deadline.leftMs, 1)).finally(() => {
      abandoned.barring = undefined;
    });
    await abandoned.barring;
  }

  /** Sends an empty transaction, which needs no permission, with the sequence number of the abandoned write. */
  private async useUp(
    session: WriteSession,
    { sequence, atMs }: Abandoned,
    timeoutMs: number,
  ): Promise<void> {
    const delivery = this.newDelivery(timeoutMs);
    const { result } = await delivery.carryOut(KV_TXN, {
      session: session.id,
      sequence,
      branches: NO_CHANGE,
    });
    if (!BARRED.includes(result.status)) throw delivery.refusal(result);
    this.noteBarred(session, sequence);
    // The session of a first write was kept out of the pool, but now it is open.
    if (sequence === 1) this.pool.giveBack(session, atMs);
  }

  private forgetOld(): void {
    const oldestMs = this.clock.nowMs() - KV_SESSION_MIN_MS;
    for (const [session, { sequence, atMs }] of this.bySession) {
      if (atMs > oldestMs) return;
      this.noteBarred(session, sequence);
    }
  }
}

function keysOf({ key, branches = [] }: WrittenKeys): string[] {
  if (key !== undefined) return [toLatin1(key)];
  return branches
    .flatMap(({ ops }) => ops)
    .filter(({ kind }) => kind !== KvOpKind.KV_OP_GET && kind !== KvOpKind.KV_OP_RANGE)
    .map(({ kind, key }) => (kind === KvOpKind.KV_OP_DELETE_SPAN ? ANY_KEY : toLatin1(key)));
}
