import {
  KV_DELETE,
  KV_PUT,
  type KvCondition,
  type KvDeleteArgs,
  type KvDeleteResult,
  type KvPair,
  type KvPutArgs,
  type KvPutResult,
  KvStatus,
  KvWhen,
  kvDeleteResultCodec,
  kvPutResultCodec,
} from "../gen/kv.ts";
import { looksLikePlace } from "../protocol/lease.ts";
import { refusal } from "../protocol/refusal.ts";
import { type EtcdAnswers, okWith } from "./answer.ts";
import { isAt, isPresent } from "./compares.ts";
import { unless } from "./errors.ts";
import { indexKey, requireOrdinary } from "./keys.ts";
import { isOwnLease, type OwnLeases } from "./own-leases.ts";
import { pairsIn } from "./pair.ts";
import { type EtcdWrite, WriteOnce, type WriterParts } from "./writer.ts";

/** Returns the handlers for KV_PUT and KV_DELETE. Each usually needs one etcd request, unless its comparisons fail. */
export function pairWriteAnswers(parts: WriterParts): EtcdAnswers<"put" | "delete"> {
  return {
    put: (args, call, context) => new WriteOnce(parts, args, call, context, putOf(args)).run(),
    delete: (args, call, context) =>
      new WriteOnce(parts, args, call, context, deleteOf(args, parts.leases)).run(),
  };
}

function putOf({ key, value, condition }: KvPutArgs): EtcdWrite<KvPutResult> {
  requireOrdinary(key);
  const wanted = wantedBy(condition);
  const done = (revision: number, before: KvPair | undefined): KvPutResult =>
    okWith({ revision, prevRevision: before?.modRevision ?? 0, keyVersion: (before?.keyVersion ?? 0) + 1 });
  return {
    proc: KV_PUT.proc,
    codec: kvPutResultCodec,
    contended: [],
    async plan(reader, isFirst) {
      const looks = looksLikePlace(key) || (!isFirst && wanted !== undefined);
      const { modRevision = 0, lease = "0" } = (looks ? await reader.head(key) : undefined) ?? {};
      if (looks && modRevision !== (wanted ?? modRevision))
        return { status: KvStatus.KV_CONFLICT, modRevision };
      const compared = looks ? modRevision : wanted;
      // Pass the lease again for a key in a lock's queue, because a plain put would detach the key from its lease.
      const put = isOwnLease(lease, "place") ? { key, value, lease } : { key, value };
      return {
        compares: compared === undefined ? [] : [isAt(key, compared)],
        ops: [{ range: { key, keysOnly: true } }, { put }],
        result: (revision, [before]) => done(revision, pairsIn(before)[0]),
      };
    },
    async again(reader, revision) {
      const reading = reader.at(revision - 1).head(key);
      const result = await reading.then((before) => done(revision, before), unless("COMPACTED"));
      return result ?? okWith({ revision, prevRevision: wanted ?? 0, keyVersion: 0 });
    },
  };
}

function deleteOf({ key, condition }: KvDeleteArgs, leases: OwnLeases): EtcdWrite<KvDeleteResult> {
  requireOrdinary(key);
  const wanted = wantedBy(condition);
  const mayBeLockEntry = looksLikePlace(key);
  return {
    proc: KV_DELETE.proc,
    codec: kvDeleteResultCodec,
    contended: [],
    async plan(reader, isFirst) {
      if (!isFirst || wanted === 0) {
        const modRevision = (await reader.head(key))?.modRevision ?? 0;
        if (modRevision !== (wanted ?? modRevision)) return { status: KvStatus.KV_CONFLICT, modRevision };
        if (modRevision === 0) return refusal(KvStatus.KV_NOT_FOUND);
      }
      return {
        compares: [wanted === undefined ? isPresent(key) : isAt(key, wanted)],
        // Read the whole pair if the key may be in a lock's queue. Its lease must be revoked, and a
        // keys-only read may omit it.
        ops: [
          { range: { key, keysOnly: !mayBeLockEntry } },
          { deleteRange: { key } },
          ...(mayBeLockEntry ? [{ deleteRange: { key: indexKey(key) } }] : []),
        ],
        result(revision, [before]) {
          const { modRevision: prevRevision, lease } = pairsIn(before)[0]!;
          if (isOwnLease(lease, "place")) leases.discard(lease);
          return okWith({ revision, prevRevision });
        },
      };
    },
    async again(reader, revision) {
      const before = await reader
        .at(revision - 1)
        .head(key)
        .catch(unless("COMPACTED"));
      return okWith({ revision, prevRevision: before?.modRevision ?? wanted ?? 0 });
    },
  };
}

function wantedBy(condition: KvCondition): number | undefined {
  return condition.when === KvWhen.KV_ALWAYS ? undefined : condition.modRevision;
}
