import { KV_SESSION_MIN_MS, KV_SESSION_SIZE } from "../../gen/kv.ts";
import type { ClientWorld } from "../client-world.ts";

/**
 * A session as defined in `idl/kv.x`: a random id, and the sequence number of its last write.
 *
 * It carries one write at a time. A sequence number is never reused for another write, so the servers reject a delayed
 * copy of an abandoned write once the session has moved on.
 */
export class WriteSession {
  readonly id: Uint8Array;
  private sequence = 0;
  /** When the session's last write began, on the client's clock. */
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
 * A client's idle sessions. Each concurrent write needs its own session. The most recently used session is reused
 * first, so that after a burst the client keeps using a few, and the servers can forget the rest.
 */
export class SessionPool {
  private readonly world: Pick<ClientWorld, "bytes">;
  private free: WriteSession[] = [];

  constructor(world: Pick<ClientWorld, "bytes">) {
    this.world = world;
  }

  /** Returns a session for one write. Call `giveBack` when the write has ended. */
  take(nowMs: number): WriteSession {
    const session = this.free.pop();
    if (session === undefined) return this.draw();
    if (nowMs - session.lastUsedMs < KV_SESSION_MIN_MS) return session;
    // The newest idle session may have expired on the servers. The others have been idle even longer, so discard them
    // all.
    this.free = [];
    return this.draw();
  }

  /** Creates a session with a new random id. */
  draw(): WriteSession {
    return new WriteSession(this.world.bytes(KV_SESSION_SIZE));
  }

  /** @param takenMs  when the session was taken from the pool. The servers last saw it at that time or later. */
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
  private readonly onFirstUse: () => void;
  private session: WriteSession | undefined;
  private takenMs = 0;
  private isReusable = false;

  /** @param onFirstUse  called when the write has left the call queue, before its first attempt */
  constructor(pool: SessionPool, onFirstUse: () => void) {
    this.pool = pool;
    this.onFirstUse = onFirstUse;
  }

  take(nowMs: number): WriteSession {
    if (this.session === undefined) {
      this.session = this.pool.take(nowMs);
      this.takenMs = nowMs;
      this.onFirstUse();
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
