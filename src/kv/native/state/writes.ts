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
  kvLeaseGrantResultCodec,
  kvLeaseRenewResultCodec,
  kvLeaseRevokeResultCodec,
  kvLockResultCodec,
  kvStatusCodec,
  kvTxnResultCodec,
} from "../../gen/kv.ts";
import type { Access } from "../../protocol/model/access.ts";
import { type Decision, Effect } from "../../protocol/model/decision.ts";
import type { ArgsOf, ResOf, WriteName } from "../../protocol/procedures.ts";
import { OTHER_CALL, refusal } from "../../protocol/refusal.ts";
import type { ClusterSettings } from "./cluster-settings.ts";
import { grantLease, renewLeases, revokeLeases } from "./lease-writes.ts";
import type { LeasedState } from "./leases.ts";
import { keepPlace, placeAgain, rememberedPlace, takePlace } from "./locks.ts";
import {
  decideTransaction,
  isOfTransaction,
  isSameCall,
  rememberedOf,
  transactionAgain,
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

/** What writes change. */
export interface WrittenState extends LeasedState {
  readonly settings: ClusterSettings;
  readonly access: Access;
  readonly featureLevel: number;
}

export interface Write<N extends WriteName = WriteName> {
  /**
   * Computes the outcome from the state and the arguments alone, and changes nothing. The message of a refusal
   * becomes part of the replicated session, so it must never be reworded (see `refusal.ts`).
   */
  readonly decide: (state: WrittenState, args: ArgsOf<N>) => Decision<WriteResult<N>>;
  /**
   * How a session remembers the result, for a client that asks again. The first item is its kv_status.
   * Checkpoints and snapshots hold these bytes, so they never change. There are 50,000 at most: a page of the
   * archive has to have room.
   */
  readonly remembered: Codec<WriteResult<N>>;
  /** Where results are too large to be remembered. Default: they are not, and `remembered` is all. */
  readonly again?: AgainAnswer<N>;
}

/** A result that is made again for a client that asks again. */
export interface AgainAnswer<N extends WriteName = WriteName> {
  /**
   * What a session remembers instead, see `Write.remembered`.
   * @param before  the revision of the store before the write
   */
  readonly remember: (argBytes: Uint8Array, before: number, result: WriteResult<N>) => Uint8Array;
  readonly answer: (
    state: WrittenState,
    args: ArgsOf<N>,
    argBytes: Uint8Array,
    remembered: Uint8Array,
  ) => Decision<WriteResult<N>>;
}

/**
 * Put and delete are remembered alike: status, revision, mod_revision of the pair that was there,
 * key_version.
 */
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
    remembered: kvTxnResultCodec,
    again: {
      remember: rememberedOf,
      answer: (_state, _args, argBytes, remembered) => transactionAgain(argBytes, remembered),
    },
  },
  leaseGrant: { decide: grantLease, remembered: kvLeaseGrantResultCodec },
  leaseRenew: { decide: renewLeases, remembered: kvLeaseRenewResultCodec },
  leaseRevoke: { decide: revokeLeases, remembered: kvLeaseRevokeResultCodec },
  lock: {
    decide: takePlace,
    remembered: kvLockResultCodec,
    again: { remember: rememberedPlace, answer: placeAgain },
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
};

/**
 * What a write does. Its arguments and results must be those of `name`, as in a command of the log they are.
 */
export function writeOf(name: WriteName): Write {
  return WRITES[name] as unknown as Write;
}

/** The answer to a resent write. If the sequence belongs to a different write, that write's result. */
export function resultAgain(name: WriteName, last: DoneWrite | Uint8Array): WriteResult {
  if (!(last instanceof Uint8Array) && last.name === name) return last.result;
  if (last instanceof Uint8Array && isOfTransaction(last)) return refusal(KvStatus.KV_INVALID, OTHER_CALL);
  return decodeXdr(writeOf(name).remembered, rememberedBytes(last));
}

/** What checkpoints hold of a write. */
export function rememberedBytes(last: DoneWrite | Uint8Array): Uint8Array {
  return last instanceof Uint8Array ? last : encodeXdr(writeOf(last.name).remembered, last.result);
}

function holds(condition: KvCondition, modRevision: number): boolean {
  return condition.when === KvWhen.KV_ALWAYS || condition.modRevision === modRevision;
}

/** For a deletion the version is 0, and does not go over the wire. */
function done(revision: number, prevRevision: number, keyVersion: number): KvPutResult {
  return { status: KvStatus.KV_OK, ok: { revision, prevRevision, keyVersion } };
}

function conflict(modRevision: number): {
  readonly status: typeof KvStatus.KV_CONFLICT;
  modRevision: number;
} {
  return { status: KvStatus.KV_CONFLICT, modRevision };
}
