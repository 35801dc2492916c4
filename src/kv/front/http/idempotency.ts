import { createHash, createHmac } from "node:crypto";
import type { IncomingHttpHeaders } from "node:http";
import { SessionPool } from "../../client/calls/session-pool.ts";
import { KvError } from "../../client/errors.ts";
import { KvField, KvRelation } from "../../gen/kv.ts";
import type { SecretSource } from "../secret-source.ts";
import type { Caller } from "./callers.ts";
import { invalid, Problem, problemOf } from "./problem.ts";
import type { Reply } from "./reply.ts";
import type { Store } from "./store.ts";

const KEY_LENGTH_MAX = 256;
const COUNT_BITS = Array.from({ length: 24 }, (_, bit) => 2 ** bit);
const EMPTY_RANGE = { key: Uint8Array.of(0), end: Uint8Array.of(0) };

/** Parses the Idempotency-Key header. Returns undefined if it is absent, and throws `Problem` if it is invalid. */
export function idempotencyKeyOf(headers: IncomingHttpHeaders): string | undefined {
  const key = headers["idempotency-key"]?.toString().replace(/^"(.*)"$/, "$1");
  if (key !== undefined && (key === "" || key.length > KEY_LENGTH_MAX))
    throw invalid(`Idempotency-Key must have 1 to ${KEY_LENGTH_MAX} characters`);
  return key;
}

/**
 * Runs a request with an Idempotency-Key at most once. It reuses the session and lease ids of earlier attempts, and
 * otherwise derives them from the cluster's secret if there is one (ADR 42).
 */
export async function answerOnce(
  key: string,
  caller: Pick<Caller, "kv" | "user">,
  secrets: SecretSource,
  answer: (idempotency: Idempotency) => Promise<Reply>,
): Promise<Reply> {
  const { kv } = caller;
  const user = await caller.user();
  // Include the user, so that two users who choose the same key do not collide.
  const seed = JSON.stringify([user, key]);
  const withPublicIds = new Idempotency(kv, seed, undefined);
  // An anonymous caller needs no secret session id, because it can write only if the cluster has no permissions.
  if (user === "") return answer(withPublicIds);
  const outcome = await secrets.secretFor(withPublicIds.sessionId);
  if (outcome.kind === "unavailable") throw new Problem("UNAVAILABLE", outcome.message);
  if (outcome.kind === "none") return answer(withPublicIds);
  if (outcome.isPublicSessionUsed) {
    try {
      return await answer(withPublicIds);
    } catch (error) {
      // A 422 means that the guessable session holds a different write. Any user could have put it there, so continue
      // with the secret session.
      if (problemOf(error)?.status !== 422) throw error;
    }
  }
  return answer(new Idempotency(kv, seed, outcome.secret));
}

/**
 * What the cluster remembers about one Idempotency-Key.
 *
 * The session of the request's write and the id of its lease are derived from the key, the user and the cluster's
 * secret. Every server therefore sends the same calls, and the store applies them once. These calls must not
 * change, because a retry during a rolling upgrade can reach a server of another release.
 *
 * A fact that this session does not record is kept as a *mark*: a further derived session, which exists only if the
 * fact is true. Like any session, a mark is replicated, needs no permission, and expires by itself on both engines.
 */
export class Idempotency {
  private readonly kv: Store;
  private readonly seed: string;
  private readonly secret: Uint8Array | undefined;

  constructor(kv: Store, seed: string, secret: Uint8Array | undefined) {
    this.kv = kv;
    this.seed = seed;
    this.secret = secret;
  }

  get sessionId(): Buffer {
    return this.derive("session");
  }

  /** The session for KV_TXN or KV_LOCK. Unlike KV_PUT, they reject a session that was used with other arguments. */
  get session(): SessionPool {
    return new SessionPool({ bytes: () => this.sessionId });
  }

  /** A further session, for a request whose attempts can send different transactions. */
  sessionFor(attempt: string): SessionPool {
    return new SessionPool({ bytes: () => this.derive(`session ${attempt}`) });
  }

  leaseId(ttlMs: number, endsWithKeys: boolean): Buffer {
    return this.derive(`lease ${ttlMs} ${endsWithKeys}`);
  }

  /**
   * Binds the key to a request whose own call has no session. Fails if the key was used for another request.
   * @returns the store's revision at the first claim
   */
  async claim(description: string, session: SessionPool = this.session): Promise<number> {
    // Embed the request's description in a check of a branch that never runs, so that the session's checksum depends on
    // it.
    const check = {
      ...EMPTY_RANGE,
      field: KvField.KV_SPAN_COUNT,
      relation: KvRelation.KV_AT_MOST,
      number: this.derive(description).readUIntBE(0, 6),
      value: new Uint8Array(0),
    };
    const branches = [
      { checks: [], ops: [] },
      { checks: [check], ops: [] },
    ];
    return (await this.kv.transact(branches, {}, session)).revision;
  }

  /**
   * Stores a flag named `fact`, which retries of this request can read. If the store fails, it returns false instead of
   * throwing, because the request has already taken effect.
   */
  async mark(fact: string): Promise<boolean> {
    try {
      await this.kv.openSession(this.derive(`mark ${fact}`));
      return true;
    } catch (error) {
      if (error instanceof KvError) return false;
      throw error;
    }
  }

  isMarked(fact: string): Promise<boolean> {
    return this.kv.hasSession(this.derive(`mark ${fact}`));
  }

  /**
   * Stores a number for retries of this request: a flag (see `mark`) for each set bit, then a flag for completeness.
   */
  async markCount(name: string, count: number): Promise<void> {
    const marks = COUNT_BITS.filter((bit) => count & bit).map((bit) => this.mark(`${name} ${bit}`));
    if ((await Promise.all(marks)).every(Boolean)) await this.mark(name);
  }

  async markedCount(name: string): Promise<number | undefined> {
    if (!(await this.isMarked(name))) return undefined;
    const marks = await Promise.all(COUNT_BITS.map((bit) => this.isMarked(`${name} ${bit}`)));
    return COUNT_BITS.reduce((count, bit, at) => (marks[at] ? count + bit : count), 0);
  }

  private derive(purpose: string): Buffer {
    const hash = this.secret === undefined ? createHash("sha256") : createHmac("sha256", this.secret);
    return hash.update(`${purpose} ${this.seed}`).digest().subarray(0, 8);
  }
}
