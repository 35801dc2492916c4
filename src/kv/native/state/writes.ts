import { type Codec, decodeXdr, encodeXdr } from "../../../xdr/index.ts";
import {
  type KvCondition,
  type KvDeleteResult,
  type KvPutOk,
  type KvPutResult,
  KvStatus,
  KvWhen,
  kvChangeAccessResultCodec,
  kvChangeSettingsResultCodec,
  kvCompactResultCodec,
  kvCreateSecretResultCodec,
  kvLeaseGrantResultCodec,
  kvLeaseRenewResultCodec,
  kvLeaseRevokeResultCodec,
  kvLockResultCodec,
  kvStatusCodec,
  kvTxnResultCodec,
} from "../../gen/kv.ts";
import { OTHER_CALL } from "../../protocol/frozen-texts.ts";
import type { Access } from "../../protocol/model/access.ts";
import { type Decision, Effect } from "../../protocol/model/decision.ts";
import type { ArgsOf, ResOf, WriteName } from "../../protocol/procedures.ts";
import { refusal } from "../../protocol/refusal.ts";
import type { ClusterSecret } from "./cluster-secret.ts";
import type { ClusterSettings } from "./cluster-settings.ts";
import { grantLease, keysOfLeases, renewLeases, revokeLeases } from "./lease-writes.ts";
import type { LeasedState } from "./leases.ts";
import { keepPlace, rememberedPlace, retriedLockResult, takePlace } from "./locks.ts";
import { decidingRecordCount } from "./needed-values.ts";
import { decideSeries } from "./put-series.ts";
import {
  decideTransaction,
  isSameCall,
  isTransactionSummary,
  rememberedOf,
  retriedTransactionResult,
} from "./transactions.ts";

/**
 * The result of a write, as every server computes it from the log: what its client gets, without the header.
 */
export type WriteResult<N extends WriteName = WriteName> = ResOf<N>["result"];

/** An applied write and its result. */
export interface DoneWrite {
  readonly name: WriteName;
  readonly result: WriteResult;
}

/** The replicated state that writes read and modify. */
export interface WrittenState extends LeasedState {
  readonly settings: ClusterSettings;
  readonly access: Access;
  readonly secret: ClusterSecret;
}

export interface Write<N extends WriteName = WriteName> {
  /**
   * Computes the outcome from the state and the arguments alone, and changes nothing. The message of a refusal
   * becomes part of the replicated session, so it must never be reworded (see `frozen-texts.ts`).
   * @param user  see `Command`
   */
  readonly decide: (state: WrittenState, args: ArgsOf<N>, user: string) => Decision<WriteResult<N>>;
  /**
   * The codec with which a session saves the result for retries. The encoding starts with the kv_status, and must never
   * change, because checkpoints and snapshots contain it. It is limited to 50,000 bytes, to fit in a page of the
   * session archive.
   */
  readonly remembered: Codec<WriteResult<N>>;
  /**
   * Returns the most records that `decide` would read now, each of which may have to wait for the disk. A write without
   * this function needs only the key index.
   */
  readonly recordsRead?: (state: WrittenState, args: ArgsOf<N>) => number;
  /** Handles retries of a write whose result is too large to save. By default, a retry gets the saved result. */
  readonly again?: RetryHandler<N>;
}

/** Rebuilds the result of a retried write from a small summary. */
export interface RetryHandler<N extends WriteName = WriteName> {
  /**
   * Encodes the summary that the session saves instead of the result. See `Write.remembered` for the rules.
   * @param before the store's revision before the write
   */
  readonly remember: (argBytes: Uint8Array, before: number, result: WriteResult<N>) => Uint8Array;
  readonly answer: (
    state: WrittenState,
    args: ArgsOf<N>,
    argBytes: Uint8Array,
    remembered: Uint8Array,
  ) => Decision<WriteResult<N>>;
}

/** The codec for the saved result of a put or delete: status, revision, previous mod_revision and key_version. */
const changeOfPair: Codec<KvPutResult> & Pick<Codec<KvPutResult | KvDeleteResult>, "encode"> = {
  encode(writer, result) {
    const ok: Partial<KvPutOk> = "ok" in result ? result.ok : {};
    kvStatusCodec.encode(writer, result.status);
    writer.uhyperNumber(ok.revision ?? 0);
    writer.uhyperNumber("modRevision" in result ? result.modRevision : (ok.prevRevision ?? 0));
    writer.uhyperNumber(ok.keyVersion ?? 0);
  },
  decode(reader) {
    const status = kvStatusCodec.decode(reader);
    const revision = reader.uhyperNumber();
    const prevRevision = reader.uhyperNumber();
    const keyVersion = reader.uhyperNumber();
    if (status === KvStatus.KV_OK) return done(revision, prevRevision, keyVersion);
    return status === KvStatus.KV_CONFLICT ? conflict(prevRevision) : refusal(status);
  },
};

const WRITES: { readonly [N in WriteName]: Write<N> } = {
  put: {
    decide: ({ store }, { key, value, condition }) => {
      const place = store.locate(key);
      const prevRevision = place.modRevision;
      if (!holds(condition, prevRevision)) return conflict(prevRevision);
      const result = done(store.revision + 1, prevRevision, store.ageAt(place).keyVersion + 1);
      return new Effect(result, () => store.putAt(place, value));
    },
    remembered: changeOfPair,
  },
  putSeries: { decide: decideSeries, remembered: changeOfPair },
  delete: {
    decide: ({ store }, { key, condition }) => {
      const place = store.locate(key);
      const prevRevision = place.modRevision;
      if (!holds(condition, prevRevision)) return conflict(prevRevision);
      if (prevRevision === 0) return refusal(KvStatus.KV_NOT_FOUND);
      return new Effect(done(store.revision + 1, prevRevision, 0), () => store.deleteAt(place));
    },
    remembered: changeOfPair,
  },
  txn: {
    decide: decideTransaction,
    recordsRead: ({ store }, { branches }) => decidingRecordCount(store, branches),
    remembered: kvTxnResultCodec,
    again: {
      remember: rememberedOf,
      answer: (_state, _args, argBytes, remembered) => retriedTransactionResult(argBytes, remembered),
    },
  },
  leaseGrant: { decide: grantLease, remembered: kvLeaseGrantResultCodec },
  leaseRenew: { decide: renewLeases, remembered: kvLeaseRenewResultCodec },
  leaseRevoke: { decide: revokeLeases, recordsRead: keysOfLeases, remembered: kvLeaseRevokeResultCodec },
  lock: {
    decide: takePlace,
    remembered: kvLockResultCodec,
    again: { remember: rememberedPlace, answer: retriedLockResult },
  },
  lockWithLimit: {
    decide: takePlace,
    remembered: kvLockResultCodec,
    again: { remember: rememberedPlace, answer: retriedLockResult },
  },
  lockWait: { decide: keepPlace, remembered: kvLockResultCodec },
  compact: {
    decide: ({ store, settings }, { revision }) => {
      if (revision > store.revision) return refusal(KvStatus.KV_FUTURE_REVISION);
      const oldest = store.oldestAfter(revision);
      return new Effect({ status: KvStatus.KV_OK, ok: { oldest } }, () => {
        store.compact(oldest);
        settings.forgetBefore(store.oldestRevision);
      });
    },
    recordsRead: () => 1,
    remembered: kvCompactResultCodec,
  },
  changeSettings: {
    decide: ({ settings }, { changes }) =>
      new Effect({ status: KvStatus.KV_OK }, () => settings.change(changes)),
    remembered: kvChangeSettingsResultCodec,
    again: {
      remember: rememberedOf,
      answer: (_state, _args, argBytes, remembered) =>
        isSameCall(argBytes, remembered)
          ? { status: KvStatus.KV_OK }
          : refusal(KvStatus.KV_INVALID, OTHER_CALL),
    },
  },
  changeAccess: {
    decide: ({ access }, args) => access.decide(args),
    remembered: kvChangeAccessResultCodec,
  },
  createSecret: {
    // Refuse to store a secret in a cluster without permissions, where any client could make this call and so know the
    // secret.
    decide: ({ access, secret, logTimeMs }, args) =>
      access.isOpen
        ? refusal(KvStatus.KV_INVALID, "a cluster without permissions has no secret")
        : new Effect({ status: KvStatus.KV_OK }, () => secret.create(args.secret, logTimeMs)),
    remembered: kvCreateSecretResultCodec,
  },
};

/** Returns the implementation of a write. The caller must pass it arguments that match `name`, as a `Command`'s do. */
export function writeOf(name: WriteName): Write {
  return WRITES[name] as unknown as Write;
}

/** The answer to a resent write. If the sequence belongs to a different write, that write's result. */
export function retriedWriteResult(name: WriteName, last: DoneWrite | Uint8Array): WriteResult {
  if (!(last instanceof Uint8Array) && last.name === name) return last.result;
  if (last instanceof Uint8Array && isTransactionSummary(last))
    return refusal(KvStatus.KV_INVALID, OTHER_CALL);
  return decodeXdr(writeOf(name).remembered, rememberedBytes(last));
}

/** Returns a write's result in the encoded form that checkpoints store. */
export function rememberedBytes(last: DoneWrite | Uint8Array): Uint8Array {
  return last instanceof Uint8Array ? last : encodeXdr(writeOf(last.name).remembered, last.result);
}

function holds(condition: KvCondition, modRevision: number): boolean {
  return condition.when === KvWhen.KV_ALWAYS || condition.modRevision === modRevision;
}

/** Builds the result of a successful put or delete. For a delete, `keyVersion` is 0 and is not sent to the client. */
function done(revision: number, prevRevision: number, keyVersion: number): KvPutResult {
  return { status: KvStatus.KV_OK, ok: { revision, prevRevision, keyVersion } };
}

function conflict(modRevision: number): {
  readonly status: typeof KvStatus.KV_CONFLICT;
  modRevision: number;
} {
  return { status: KvStatus.KV_CONFLICT, modRevision };
}
