import { KV_SESSION_MIN_MS, KV_SESSION_SIZE } from "../../gen/kv.ts";
import type { ClientWorld } from "../client-world.ts";

/**
 * A session of `idl/kv.x`: a name that the client drew, and the sequence of its last write.
 *
 * It carries one write at a time. Sequences are never used for a second write, whatever became of the first,
 * so a straggler of a write that was given up is refused by the servers once the session has gone on.
 */
export class WriteSession {
  readonly id: Uint8Array;
  private sequence = 0;
  /** When the last write that it carried began, on the client's clock. */
  lastUsedMs = 0;

  constructor(id: Uint8Array) {
    this.id = id;
  }

  /** The sequence of the next write; 1 for the first. */
  nextSequence(): number {
    this.sequence += 1;
    return this.sequence;
  }

  /** Makes `nextSequence` return the last sequence again, for a retry of the same write. */
  rewind(): void {
    this.sequence -= 1;
  }
}

/**
 * The sessions of one client that carry no write at the moment. Concurrent writes take one each, so there are
 * as many as there were writes at a time. The one used last goes out first: a client that has become calm
 * keeps using a few, and the servers may forget the others.
 */
export class SessionPool {
  private readonly world: Pick<ClientWorld, "bytes">;
  private free: WriteSession[] = [];

  constructor(world: Pick<ClientWorld, "bytes">) {
    this.world = world;
  }

  /** A session for one write, which hands it back when it has ended. */
  take(nowMs: number): WriteSession {
    const session = this.free.pop();
    if (session === undefined) return this.draw();
    if (nowMs - session.lastUsedMs < KV_SESSION_MIN_MS) return session;
    // The servers may have forgotten this session, and all below it, which have been idle for even longer.
    this.free = [];
    return this.draw();
  }

  /** A session that no server knows yet, in place of one that the servers have forgotten. */
  draw(): WriteSession {
    return new WriteSession(this.world.bytes(KV_SESSION_SIZE));
  }

  /** @param takenMs  when it was taken: the servers have seen it at that time or later */
  giveBack(session: WriteSession, takenMs: number): void {
    session.lastUsedMs = takenMs;
    this.free.push(session);
  }
}

/** Provides the session for a write. */
export type SessionSource = Pick<SessionPool, "take" | "draw" | "giveBack">;

/** Gives all calls that retry one write the same session and sequence, so that servers recognize the retries. */
export class ReservedSession implements SessionSource {
  private readonly pool: SessionPool;
  private session: WriteSession | undefined;
  private takenMs = 0;
  private isReusable = false;

  constructor(pool: SessionPool) {
    this.pool = pool;
  }

  take(nowMs: number): WriteSession {
    if (this.session === undefined) {
      this.session = this.pool.take(nowMs);
      this.takenMs = nowMs;
    } else {
      this.session.rewind();
    }
    this.isReusable = false;
    return this.session;
  }

  draw(): WriteSession {
    this.session = this.pool.draw();
    return this.session;
  }

  giveBack(): void {
    this.isReusable = true;
  }

  /** Returns the session to the pool after the last retry. */
  release(): void {
    if (this.session !== undefined && this.isReusable) this.pool.giveBack(this.session, this.takenMs);
  }
}
