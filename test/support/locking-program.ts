import { KvError } from "../../src/kv/client/errors.ts";
import type { KvClient } from "../../src/kv/client/kv-client.ts";
import type { KvLock } from "../../src/kv/client/locks/locks.ts";
import type { MvccStore } from "../../src/kv/native/store/mvcc-store.ts";
import { seriesOf } from "../../src/kv/protocol/lease.ts";
import type { WriteEvent } from "./histories/event.ts";
import { shortValue } from "./histories/recorder.ts";

const TTL_MS = 2_000;
/** What the lock is there for: only who holds it may write here. */
const RESOURCE = "guarded";

/** Histories tell processes apart by numbers; those of locks begin here. */
const PROCESSES = 2_000_000;

/** Sees all holders of a lock, wherever they are. */
export class LockWitness {
  readonly name: string;
  /** What was wrong first. */
  problem: string | undefined;
  /** How often the lock was taken. */
  taken = 0;
  /** Whether a holder's key has had to avoid the name of a data key. */
  hasAvoidedData = false;
  /** The holders, each with the limit that it has asked for. */
  private readonly holders = new Map<KvLock, number>();
  /** Clocks of the servers run equally fast: else a lease can end before its owner thinks so. */
  private readonly isTimely: boolean;
  private lastTicket = 0;
  private lastSoleTicket = 0;

  private readonly leftMs: (place: Uint8Array) => number | undefined;

  /** @param leftMs  for how long the servers keep a place at least; undefined: that is not known now */
  constructor(
    name: string,
    isTimely: boolean,
    leftMs: (place: Uint8Array) => number | undefined = () => undefined,
  ) {
    this.leftMs = leftMs;
    this.name = name;
    this.isTimely = isTimely;
  }

  took(lock: KvLock, limit: number = 1): void {
    this.taken += 1;
    this.hasAvoidedData ||= seriesOf(lock.place) > 0;
    // Tickets do not order simultaneous holders.
    const earlier = limit === 1 ? this.lastTicket : this.lastSoleTicket;
    if (lock.ticket <= earlier) this.problem ??= `the ticket ${lock.ticket} follows ${earlier}`;
    if (limit === 1) this.lastSoleTicket = Math.max(this.lastSoleTicket, lock.ticket);
    this.lastTicket = Math.max(this.lastTicket, lock.ticket);
    this.holders.set(lock, limit);
    this.look();
  }

  gave(lock: KvLock): void {
    this.look();
    this.holders.delete(lock);
  }

  /** To be called often. */
  look(): void {
    const sure = [...this.holders].filter(([{ isHeld }]) => isHeld);
    if (this.isTimely && sure.some(([, limit]) => sure.length > limit))
      this.problem ??= `${sure.map(([{ ticket }]) => ticket).join(" and ")} hold the lock at once`;
    for (const lock of this.isTimely ? this.holders.keys() : []) {
      const tooLongMs = lock["alive"]["leftMs"] - (this.leftMs(lock.place) ?? Number.POSITIVE_INFINITY);
      if (lock.isHeld && tooLongMs > 0)
        this.problem ??= `${lock.ticket} believes in it for ${Math.ceil(tooLongMs)} ms too long`;
    }
  }

  /** What came of locks, for checkers of histories that know nothing of them: writes of which nobody was told. */
  events(whole: MvccStore): WriteEvent[] {
    const events: WriteEvent[] = [];
    const before = new Map<string, number>();
    whole.changes.scan(1, whole.revision, (change) => {
      const { recordRevision: revision, keyVersion, value } = change;
      const key = Buffer.from(change.key).toString("latin1");
      if (key !== RESOURCE && !key.startsWith(`${this.name}/`)) return true;
      const outcome = { kind: "ok", revision, prevRevision: before.get(key) ?? 0, keyVersion } as const;
      const span = { process: PROCESSES + revision, call: 0, return: null };
      if (keyVersion === 0) events.push({ ...span, op: "delete", key, outcome });
      else events.push({ ...span, op: "put", key, value: shortValue(value), outcome });
      before.set(key, keyVersion === 0 ? 0 : revision);
      return true;
    });
    return events;
  }

  /** What is wrong with what was written under the lock. @param whole  a store with all its history */
  problemIn(whole: MvccStore): string | undefined {
    let last = 0;
    whole.changes.scan(1, whole.revision, ({ key, value }) => {
      if (Buffer.from(key).toString() !== RESOURCE) return true;
      const ticket = Number(Buffer.from(value).toString());
      if (ticket < last) this.problem ??= `${ticket} writes after ${last} had the lock`;
      last = Math.max(last, ticket);
      return true;
    });
    return this.problem;
  }
}

export interface LockingProgramParts {
  /** A client of its own each time: one that is closed leaves its place to its time. */
  readonly connect: () => KvClient;
  readonly witness: LockWitness;
  /** From 0 to 1. */
  readonly random: () => number;
  readonly pause: (ms: number) => Promise<void>;
  /** Returns the limit for the next request. Default: 1. */
  readonly nextLimit?: () => number;
}

/** A program that works under a lock, again and again. Now and then it stands still, and does not know that it has lost the lock. */
export async function workUnderLock(parts: LockingProgramParts, isOver: () => boolean): Promise<void> {
  const { connect, witness, random, pause, nextLimit } = parts;
  while (!isOver()) {
    const client = connect();
    try {
      const waitMs = random() < 0.2 ? 0 : 5_000;
      const limit = nextLimit?.() ?? 1;
      const lock = await client.lock(witness.name, { ttlMs: TTL_MS, waitMs, limit });
      witness.took(lock, limit);
      // The range contains the lock's own queue, which must survive.
      if (lock.isHeld) await client.deleteRange({ prefix: `${witness.name}/` });
      witness.look();
      await pause(random() * random() * 3 * TTL_MS);
      witness.look();
      if (limit === 1 && (random() < 0.8 || lock.isHeld)) {
        const write = client.txn().if(lock.place).exists().put(RESOURCE, String(lock.ticket));
        await write.commit();
      }
      witness.gave(lock);
      if (random() < 0.7) await lock.release();
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
    } finally {
      client.close();
    }
    await pause(random() * 200);
  }
}
