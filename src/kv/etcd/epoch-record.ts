/*
 * Detects a snapshot restore from etcd's own data, so that a gateway that has just started notices it too (ADR 46).
 *
 * Every revision takes an entry of the Raft log, so within one cluster the Raft index grows at least as fast as the
 * revision. A restore keeps the revision, but starts a new log. The epoch record holds a Raft index from just before
 * its own revision, against which this growth is measured.
 */
import { decodeXdr, encodeXdr, XdrError } from "../../xdr/index.ts";
import { type GatewayEpoch, gatewayEpochCodec } from "../gen/gateway.ts";
import type { KvPair } from "../gen/kv.ts";

/** A member's position. Its Raft index is the commit index, which is never behind its revision. */
export interface EtcdPosition {
  readonly cluster: number;
  readonly revision: number;
  /** Undefined if etcd denies the gateway's user the status of its members. */
  readonly raftIndex: number | undefined;
}

/** Returns the value of a new epoch record. It must be written after `position` was read. */
export function epochRecordAt({ cluster, raftIndex = 0 }: EtcdPosition): Uint8Array {
  return encodeXdr(gatewayEpochCodec, { cluster, raftIndex });
}

/**
 * Returns the evidence that etcd was restored after the record was written, or undefined if there is none.
 * @param record undefined if there is no record, which stands for the creation of the cluster
 * @param position must be at or after the record's revision
 */
export function evidenceOfRestore(
  record: Pick<KvPair, "value" | "modRevision"> | undefined,
  { cluster, revision, raftIndex }: EtcdPosition,
): string | undefined {
  // A new cluster has revision 1 and an empty log, so its first write has revision 2.
  const since = record === undefined ? { cluster, raftIndex: 0 } : epochIn(record.value);
  if (since === undefined) return "its epoch record has been overwritten";
  if (since.cluster !== cluster) return "its data was written by a cluster with another id";
  const leastIndex = since.raftIndex + (revision - (record?.modRevision ?? 2) + 1);
  if (raftIndex === undefined || raftIndex >= leastIndex) return undefined;
  return `its Raft index is ${raftIndex}, but its data needs at least ${leastIndex}`;
}

function epochIn(value: Uint8Array): GatewayEpoch | undefined {
  try {
    return decodeXdr(gatewayEpochCodec, value);
  } catch (error) {
    if (error instanceof XdrError) return undefined;
    throw error;
  }
}
