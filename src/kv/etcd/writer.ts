import { crc32 } from "node:zlib";
import type { KeyedMutex } from "../../base/task-chain.ts";
import { type Codec, decodeXdr, encodeXdr, XdrError } from "../../xdr/index.ts";
import type { TxnResponse__Output } from "../gen/etcd.ts";
import { type GatewayWrite, gatewayWriteCodec } from "../gen/gateway.ts";
import { type KvRight, KvStatus } from "../gen/kv.ts";
import type { Random } from "../platform/ports.ts";
import { sleep } from "../platform/sleep.ts";
import { hasSession } from "../protocol/arguments.ts";
import { OTHER_CALL } from "../protocol/frozen-texts.ts";
import type { KvContext } from "../protocol/handlers.ts";
import { toLatin1 } from "../protocol/model/latin1.ts";
import { refusal } from "../protocol/refusal.ts";
import { requireRights } from "./access.ts";
import { isAt } from "./compares.ts";
import { hasCode, Refused, unless } from "./errors.ts";
import type { EtcdCall } from "./etcd-call.ts";
import type { KeyLeases } from "./key-leases.ts";
import { ACCESS_KEY, NO_KEY, sessionKey, shownKey } from "./keys.ts";
import type { OwnLeases } from "./own-leases.ts";
import { type EtcdPair, pairsIn } from "./pair.ts";
import { CONFLICT_PAUSE_MAX_MS, WRITE_LAST_SHARE } from "./policy.ts";
import { TXN } from "./protocol.ts";
import { type EtcdParts, EtcdReader } from "./reader.ts";
import type { WriteNotes, WritePlan } from "./write-plan.ts";
import { WritePriority } from "./write-priority.ts";

export interface EtcdWrite<Result> {
  readonly proc: number;
  readonly codec: Codec<Result>;
  /** The keys on which the write's comparisons depend. Writes that share a key are serialized by `KeyedMutex`. */
  readonly contended: readonly Uint8Array[];
  /** True if no plan changes a key. The call is then served even if etcd has no space for the session record. */
  readonly isReadOnly?: boolean;
  /**
   * Plans the etcd transaction. Called again whenever its comparisons fail.
   * @returns the plan, or a result if the write is refused
   */
  plan(reader: EtcdReader, isFirst: boolean): Promise<WritePlan<Result> | Result>;
  /** Reconstructs the result for a retry of a write that was already applied at `revision`. */
  again(reader: EtcdReader, revision: number, notes: WriteNotes): Promise<Result>;
}

export interface WriterParts extends EtcdParts {
  readonly leases: OwnLeases;
  readonly keyLeases: KeyLeases;
  readonly mutex: KeyedMutex;
  readonly random: Random;
}

interface InSession {
  readonly session: Uint8Array;
  readonly sequence: number;
}

const NO_NOTES: WriteNotes = { branch: 0, number: 0, readRevision: 0 };
const CONTENDED =
  "too many concurrent writes depend on the same keys in etcd; nothing was written; try again";

/**
 * Applies a write exactly once. Its etcd transaction is conditional on the session's record, and replaces that record.
 * Refusals are recorded too, because a delayed duplicate of the call could otherwise still be applied.
 */
export class WriteOnce<Result extends { readonly status: KvStatus }> {
  private readonly parts: WriterParts;
  private readonly call: EtcdCall;
  private readonly write: EtcdWrite<Result>;
  /** The key of the session's record, or undefined if the write has no session. */
  private key: Buffer | undefined;
  private readonly sequence: number;
  private readonly checksum: number;
  /** The permissions with which the caller was authorized. */
  private readonly checkedRights: readonly KvRight[];
  private readonly rightsVersion: number;
  private readonly lastMs: number;
  private readonly priority: WritePriority;

  constructor(
    parts: WriterParts,
    args: InSession,
    call: EtcdCall,
    { argBytes }: KvContext,
    write: EtcdWrite<Result>,
  ) {
    this.parts = parts;
    this.call = call;
    this.write = write;
    this.key = hasSession(args) ? sessionKey(args.session) : undefined;
    this.sequence = args.sequence;
    this.checksum = crc32(argBytes, write.proc);
    this.checkedRights = parts.rights.access.all;
    this.rightsVersion = parts.rights.access.version;
    this.lastMs = call.leftMs * WRITE_LAST_SHARE;
    this.priority = new WritePriority(parts.etcd, parts.leases, call);
  }

  /** Applies the write, or returns its earlier result if this call is a retry. Rejects with `Refused`. */
  async run(): Promise<Result> {
    const { contended } = this.write;
    try {
      return await (contended.length === 0
        ? this.commitWithRetries()
        : this.parts.mutex.take(contended.map(toLatin1), () => this.commitWithRetries()));
    } catch (error) {
      if (!hasCode(error, "NO_SPACE")) throw error;
      if (this.write.isReadOnly === true) {
        this.key = undefined;
        return this.commitWithRetries();
      }
      // Check the session's record. etcd applies the write that exceeds its quota, but still reports NO_SPACE. The call
      // may also be a retry of a write that succeeded while there was space.
      const { mayBeApplied } = this.call;
      this.call.mayBeApplied = true;
      if (this.key === undefined) throw error;
      const record = await this.reader().get(this.key);
      this.call.mayBeApplied = mayBeApplied;
      const result = await this.recorded(record);
      if (result === undefined) throw error;
      return result;
    } finally {
      this.priority.release();
    }
  }

  private async commitWithRetries(): Promise<Result> {
    const { etcd, rights, random } = this.parts;
    if (rights.isDoubtful) await this.reader().read();
    for (let tries = 0; this.call.leftMs > this.lastMs; tries++) {
      this.call.claim?.keepOnly(0);
      const planned = await this.write.plan(this.reader(), tries === 0).catch(unless("COMPACTED"));
      const result = planned && (await ("ops" in planned ? this.commit(planned) : this.refuse(planned)));
      if (result !== undefined) return result;
      if (planned !== undefined && "ops" in planned) await this.priority.noteConflict(planned.compares);
      if (tries > 0)
        await sleep(etcd.clock, random.identifier() % Math.min(2 ** tries, CONFLICT_PAUSE_MAX_MS));
    }
    throw new Refused(KvStatus.KV_BUSY, CONTENDED);
  }

  private refuse(result: Result): Promise<Result | undefined> {
    return this.commit({ compares: [], ops: [], result: () => result }, encodeXdr(this.write.codec, result));
  }

  /** Sends the planned transaction. Resolves with the result, or with undefined if the write must be planned again. */
  private async commit(plan: WritePlan<Result>, refused: Uint8Array = NO_KEY): Promise<Result | undefined> {
    const {
      parts: { etcd, rights, leases },
      call,
      key,
      sequence,
      checksum,
    } = this;
    if (key === undefined && plan.ops.length === 0) {
      // With nothing to write, use a plain read to refresh the revision and permissions. Some etcd versions mishandle
      // read-only transactions.
      await this.reader().read();
      requireRights(this.parts, this.checkedRights);
      return plan.result(call.revision, []);
    }
    const compare = [
      isAt(ACCESS_KEY, this.rightsVersion),
      ...plan.compares,
      ...this.priority.guards(plan.compares, plan.ops),
    ];
    const success = [...plan.ops];
    const { epoch } = rights;
    const failure = rights.questions.map((range) => ({ range }));
    const lease = key && leases.forSession(key, !rights.access.isOpen);
    if (key !== undefined) {
      const value = encodeXdr(gatewayWriteCodec, {
        sequence,
        checksum,
        ...NO_NOTES,
        ...plan.notes,
        refusal: refused,
      });
      compare.push(
        sequence === 1 ? isAt(key, 0) : { key, target: "VALUE", result: "LESS", value: value.subarray(0, 8) },
      );
      success.push({ put: { key, value, lease: await lease! } });
      failure.push({ range: { key } });
    }
    let response: TxnResponse__Output;
    try {
      const requestKind = key === undefined ? "once" : "conditional";
      response = await etcd.ask(call, requestKind, TXN, { compare, success, failure }, () =>
        requireRights(this.parts, this.checkedRights),
      );
    } catch (error) {
      if (hasCode(error, "NO_LEASE") && lease !== undefined && (await leases.isLost(call, lease)))
        return undefined;
      const isCausedByPlan =
        plan.ops.length > 0 && (hasCode(error, "NO_LEASE") || hasCode(error, "REQUEST_TOO_LARGE"));
      if (plan.isSpeculative === true && (isCausedByPlan || hasCode(error, "DENIED"))) return undefined;
      if (!isCausedByPlan) throw error;
      if (error.code === "REQUEST_TOO_LARGE" && plan.shrink !== undefined) {
        const smaller = await plan.shrink(etcd, call);
        return smaller && this.commit(smaller);
      }
      // Store the refusal in the session instead of throwing. That also detects a retry whose original call succeeded.
      return this.refuse(refusal(error.status, error.message) as unknown as Result);
    }
    const { succeeded, responses } = response;
    const revision = Number(response.header!.revision);
    call.mayBeApplied ||= succeeded;
    if (succeeded) {
      this.parts.keyLeases.noteWrite(plan.ops, revision);
      return plan.result(revision, responses);
    }
    const [record] = pairsIn(key && responses.pop());
    rights.answered(responses, revision, epoch);
    requireRights(this.parts, this.checkedRights);
    return key && this.recorded(record);
  }

  /** Returns this write's result according to the session's record, or undefined if the write is new. */
  private async recorded(pair: EtcdPair | undefined): Promise<Result | undefined> {
    if (pair === undefined) {
      if (this.sequence === 1) return undefined;
      throw new Refused(KvStatus.KV_SESSION_EXPIRED);
    }
    const last = recordIn(pair);
    if (last.sequence < this.sequence) return undefined;
    if (last.sequence > this.sequence) throw new Refused(KvStatus.KV_SEQUENCE_OLD);
    if (last.checksum !== this.checksum) throw new Refused(KvStatus.KV_INVALID, OTHER_CALL);
    if (last.refusal.length > 0) return decodeXdr(this.write.codec, last.refusal);
    this.call.mayBeApplied = true;
    return this.write.again(this.reader(), pair.modRevision, last);
  }

  private reader(): EtcdReader {
    return new EtcdReader(this.parts, this.call);
  }
}

function recordIn({ key, value }: EtcdPair): GatewayWrite {
  try {
    return decodeXdr(gatewayWriteCodec, value);
  } catch (error) {
    if (!(error instanceof XdrError)) throw error;
    throw new Refused(
      KvStatus.KV_SESSION_EXPIRED,
      `another etcd client has overwritten ${shownKey(key)}; start a new session`,
    );
  }
}
