import { KvRefusedError } from "../../../src/kv/client/errors.ts";
import {
  KV_SESSION_MIN_MS,
  type KvChange,
  type KvChangeMembersOk,
  type KvChangeSettingsRes,
  type KvCompactRes,
  type KvCondition,
  KvConsistency,
  type KvDeleteRes,
  type KvGetRes,
  type KvPutRes,
  type KvRangeRes,
  type KvReplicasRes,
  type KvSetting,
  KvStatus,
  type KvStatusRes,
  KvV1Client,
  KvWhen,
} from "../../../src/kv/gen/kv.ts";
import { RpcError } from "../../../src/oncrpc/errors.ts";
import type { SimulatedClock } from "./clock.ts";
import type { ReadEnd, SimulatedHistory, WriteEnd } from "./history.ts";
import type { SimulatedHost } from "./network.ts";
import { addressOf } from "./server.ts";

export interface WriteOptions {
  /** The server to ask; it alone is asked then, once. Default: all in turn, until there is an answer. */
  readonly at?: number;
  /** Only if its mod_revision is this; 0: only if there is no such key. */
  readonly ifRevision?: number;
  /** False: without a session, and so tried only once. */
  readonly session?: boolean;
}

export interface ReadOptions {
  readonly at?: number;
  readonly revision?: number;
  readonly serializable?: boolean;
}

const TRY_TIMEOUT_MS = 3_000;
const PAUSE_MS = 40;
const TRIES_LIMIT = 12;
const NO_SESSION = new Uint8Array(8);
/** After these it may be tried again. */
const PASSING: ReadonlySet<KvStatus> = new Set([
  KvStatus.KV_BUSY,
  KvStatus.KV_UNAVAILABLE,
  KvStatus.KV_UNCERTAIN,
]);
const NO_ANSWER = { result: { status: KvStatus.KV_UNCERTAIN, message: "no answer" } } as const;
const NO_PAIR = { modRevision: 0, createRevision: 0, keyVersion: 0, value: "" };

type Write = { readonly key: string; readonly value: string | null; readonly condition: KvCondition };

/** A client by the letter of `idl/kv.x`: one write at a time, tried again with the same session and sequence. */
export class SimulatedClient {
  readonly id: number;
  readonly address: string;
  /** Takes down what this client asks and hears. */
  history: SimulatedHistory | undefined;
  tryTimeoutMs: number = TRY_TIMEOUT_MS;
  private readonly clock: SimulatedClock;
  private readonly host: SimulatedHost;
  private readonly servers: KvV1Client[] = [];
  private readonly random: () => number;
  private session: Uint8Array = NO_SESSION;
  private sequence = 0;
  /** When the last write of the session was sent that was answered; undefined: none was. */
  private knownMs: number | undefined;
  private preferred = 0;

  constructor(id: number, host: SimulatedHost, clock: SimulatedClock, random: () => number, servers: number) {
    this.id = id;
    this.address = host.address;
    this.clock = clock;
    this.host = host;
    this.learnOf(servers);
    this.random = random;
    this.drawSession();
    this.sequence = 0;
    this.preferred = Math.floor(random() * servers);
  }

  /** There are so many servers by now. */
  learnOf(servers: number): void {
    while (this.servers.length < servers)
      this.servers.push(new KvV1Client(this.host.link(addressOf(this.servers.length + 1))));
  }

  put(key: string, value: string, options: WriteOptions = {}): Promise<WriteEnd> {
    return this.write({ key, value, condition: conditionOf(options) }, options);
  }

  delete(key: string, options: WriteOptions = {}): Promise<WriteEnd> {
    return this.write({ key, value: null, condition: conditionOf(options) }, options);
  }

  async get(key: string, options: ReadOptions = {}): Promise<ReadEnd> {
    const note = this.history?.beginRead(this.id, key, options.serializable !== true, this.clock.nowMs);
    const end = await this.read(key, options);
    note?.(end, this.clock.nowMs);
    return end;
  }

  /** One call of KV_PUT, as it is. */
  callPut(server: number, key: string, value: string, sequence: number = 0): Promise<KvPutRes> {
    const session = sequence === 0 ? NO_SESSION : this.session;
    const write = { key, value, condition: { when: KvWhen.KV_ALWAYS } };
    return this.callWrite(server, write, session, sequence) as Promise<KvPutRes>;
  }

  callGet(server: number, key: string, options: ReadOptions = {}): Promise<KvGetRes> {
    const consistency = options.serializable ? KvConsistency.KV_SERIALIZABLE : KvConsistency.KV_LINEARIZABLE;
    const args = { key: Buffer.from(key), revision: options.revision ?? 0, consistency };
    return this.servers[server - 1]!.get(args, { timeoutMs: this.tryTimeoutMs });
  }

  /** One call of KV_RANGE, from `start` on. */
  callRange(
    server: number,
    { start, limit, revision }: { readonly start: string; readonly limit: number; readonly revision: number },
  ): Promise<KvRangeRes> {
    const end = new Uint8Array(0);
    const args = {
      start: Buffer.from(start),
      end,
      limit,
      revision,
      consistency: KvConsistency.KV_LINEARIZABLE,
    };
    return this.servers[server - 1]!.range(args, { timeoutMs: this.tryTimeoutMs });
  }

  compact(server: number, revision: number): Promise<KvCompactRes> {
    return this.servers[server - 1]!.compact({ revision }, { timeoutMs: this.tryTimeoutMs });
  }

  changeSettings(server: number, ...changes: readonly KvSetting[]): Promise<KvChangeSettingsRes> {
    return this.servers[server - 1]!.changeSettings(
      { session: NO_SESSION, sequence: 0, changes },
      { timeoutMs: this.tryTimeoutMs },
    );
  }

  status(server: number): Promise<KvStatusRes> {
    return this.servers[server - 1]!.status({ timeoutMs: this.tryTimeoutMs });
  }

  replicas(server: number, revision: number, waitMs: number): Promise<KvReplicasRes> {
    return this.servers[server - 1]!.replicas(
      { revision, waitMs },
      { timeoutMs: waitMs + this.tryTimeoutMs },
    );
  }

  /**
   * Changes who takes part in the cluster, asking one server after the other, from `first` on, until it is done.
   * @throws KvRefusedError (the promise)
   */
  async changeMembers(change: KvChange, first: number = 1): Promise<KvChangeMembersOk> {
    for (let at = first - 1; ; at++) {
      const rpc = this.servers[at % this.servers.length]!;
      const options = { timeoutMs: this.tryTimeoutMs };
      const { result } = await rpc.changeMembers({ change }, options).catch((error: unknown) => {
        requireRpcError(error);
        return NO_ANSWER;
      });
      if (result.status === KvStatus.KV_OK) return result.ok;
      if (!PASSING.has(result.status)) throw new KvRefusedError("it", result.status, result.message);
      await this.pause();
    }
  }

  /** Asks once for another leader. What comes of it is seen by who leads then. */
  async moveLeader(to: number): Promise<void> {
    const rpc = this.servers[to - 1]!;
    await rpc.moveLeader({ server: to }, { timeoutMs: this.tryTimeoutMs }).catch(requireRpcError);
  }

  private async write(write: Write, options: WriteOptions): Promise<WriteEnd> {
    const note = this.history?.beginWrite(
      this.id,
      write.key,
      write.value,
      this.clock.nowMs,
      options.ifRevision,
    );
    const end = await this.carryOut(write, options);
    note?.(end, this.clock.nowMs);
    return end;
  }

  private async carryOut(write: Write, { at, session = true }: WriteOptions): Promise<WriteEnd> {
    const tries = at !== undefined || !session ? 1 : TRIES_LIMIT;
    if (session) this.sequence += 1;
    let wasUncertain = false;
    const beganMs = this.timeMs;
    for (let attempt = 1; ; attempt++) {
      // Servers may have forgotten the write, and would carry it out again.
      if (wasUncertain && this.timeMs - beganMs >= KV_SESSION_MIN_MS) return { kind: "uncertain" };
      const sentMs = this.timeMs;
      const end = await this.tryWrite(at ?? this.preferred + 1, write, session);
      if (session) this.noteSession(end, sentMs);
      if (end.kind === "uncertain") wasUncertain = true;
      else if (end.kind !== "refused") return end;
      else if (end.status === KvStatus.KV_SESSION_EXPIRED && !wasUncertain) this.drawSession();
      if (attempt === tries) {
        if (wasUncertain) return { kind: "uncertain" };
        // It will never be carried out, so the sequence is free for another write.
        if (session) this.sequence -= 1;
        return end;
      }
      this.preferred = (this.preferred + 1) % this.servers.length;
      await this.pause();
    }
  }

  private noteSession(end: WriteEnd, sentMs: number): void {
    if (end.kind !== "refused" && end.kind !== "uncertain") this.knownMs = sentMs;
    const hasExpired = end.kind === "refused" && end.status === KvStatus.KV_SESSION_EXPIRED;
    if (hasExpired && this.knownMs !== undefined)
      this.history?.sessionExpired(this.id, this.timeMs - this.knownMs);
  }

  /** What its clock shows. */
  private get timeMs(): number {
    return this.clock.nowMs + this.clock.stoodMs;
  }

  private drawSession(): void {
    this.knownMs = undefined;
    this.session = Uint8Array.from({ length: 8 }, () => 1 + Math.floor(this.random() * 255));
    this.sequence = 1;
  }

  private async tryWrite(server: number, write: Write, hasSession: boolean): Promise<WriteEnd> {
    const session = hasSession ? this.session : NO_SESSION;
    try {
      const { result } = await this.callWrite(server, write, session, this.sequence);
      switch (result.status) {
        case KvStatus.KV_OK:
          return { kind: "ok", keyVersion: 0, ...result.ok };
        case KvStatus.KV_CONFLICT:
          return { kind: "conflict", modRevision: result.modRevision };
        case KvStatus.KV_NOT_FOUND:
          return { kind: "notFound" };
        case KvStatus.KV_UNCERTAIN:
          return { kind: "uncertain" };
        default:
          return { kind: "refused", status: result.status, message: result.message };
      }
    } catch (error) {
      const wasSent = requireRpcError(error);
      if (wasSent) return { kind: "uncertain" };
      return { kind: "refused", status: KvStatus.KV_UNAVAILABLE, message: "no connection" };
    }
  }

  private callWrite(
    server: number,
    { key, value, condition }: Write,
    session: Uint8Array,
    sequence: number,
  ): Promise<KvPutRes | KvDeleteRes> {
    const rpc = this.servers[server - 1]!;
    const args = { session, sequence, key: Buffer.from(key), condition };
    const options = { timeoutMs: this.tryTimeoutMs };
    if (value === null) return rpc.delete(args, options);
    return rpc.put({ ...args, value: Buffer.from(value) }, options);
  }

  private async read(key: string, options: ReadOptions): Promise<ReadEnd> {
    try {
      const { header, result } = await this.callGet(options.at ?? this.preferred + 1, key, options);
      const { revision } = header;
      if (result.status === KvStatus.KV_NOT_FOUND) return { kind: "ok", revision, ...NO_PAIR };
      if (result.status !== KvStatus.KV_OK) return { kind: "refused", status: result.status };
      const { modRevision, createRevision, keyVersion, value } = result.pair;
      const text = Buffer.from(value).toString();
      return { kind: "ok", revision, modRevision, createRevision, keyVersion, value: text };
    } catch (error) {
      requireRpcError(error);
      return { kind: "failed" };
    }
  }

  private pause(): Promise<void> {
    return new Promise((resolve) => {
      this.clock.after(PAUSE_MS, resolve);
    });
  }
}

function conditionOf({ ifRevision }: WriteOptions): KvCondition {
  if (ifRevision === undefined) return { when: KvWhen.KV_ALWAYS };
  return { when: KvWhen.KV_IF_REVISION, modRevision: ifRevision };
}

/** Whether the server may have seen the call. */
function requireRpcError(error: unknown): boolean {
  if (!(error instanceof RpcError)) throw error;
  return !("sent" in error) || error.sent === true;
}
