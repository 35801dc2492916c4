import { EtcdClient } from "../../../src/kv/etcd/client.ts";
import { partsFor } from "../../../src/kv/etcd/reader.ts";
import type { WatchParts } from "../../../src/kv/etcd/revisions.ts";
import { realRandom } from "../../../src/kv/front/real-ports.ts";
import type { RangeRequest, ResponseOp__Output } from "../../../src/kv/gen/etcd.ts";
import { ProcessClock, SimulatedClock } from "../../support/simulated/clock.ts";

export const REVISION = 10;

export interface ScriptedEtcd extends WatchParts {
  readonly time: SimulatedClock;
}

/**
 * A gateway's parts in simulated time, without any etcd. Other requests than reads get no response, until the test
 * replaces `etcd.ask` or `etcd.withFailover`.
 * @param respond  responds to each read, at `REVISION`
 */
export function scriptedEtcd(
  respond: (request: RangeRequest) => ResponseOp__Output = () => rangeOf([]),
): ScriptedEtcd {
  const time = new SimulatedClock();
  const etcd = new EtcdClient({ urls: [], tls: {}, user: undefined }, new ProcessClock(time, 0), 2_000);
  etcd.withFailover = () => new Promise(() => {});
  const parts = partsFor(etcd);
  parts.reads.read = async (call, ranges) => {
    call.revision = REVISION;
    return { responses: ranges.map(respond), revision: REVISION };
  };
  return { ...parts, random: realRandom, time };
}

export function rangeOf(kvs: Buffer[], count: number = kvs.length): ResponseOp__Output {
  return {
    range: { kvs, more: count > kvs.length, count: String(count) },
    deleteRange: null,
  } as ResponseOp__Output;
}

/** The id of a lease that a gateway has granted for a lock entry. */
export const LOCK_LEASE = 0x5375_6e6c_0000_0002n;

interface PairFields {
  readonly modRevision?: number;
  readonly lease?: number | bigint;
  readonly value?: Buffer;
}

/** Encodes a KeyValue of `idl/etcd.proto`. */
export function keyValue(
  key: string,
  { modRevision = 2, lease = 0, value = Buffer.alloc(0) }: PairFields = {},
): Buffer {
  return Buffer.concat([
    field(10, key.length),
    Buffer.from(key),
    field(24, modRevision),
    field(42, value.length),
    value,
    field(48, lease),
  ]);
}

export function field(tag: number, number: number | bigint): Buffer {
  const bytes = [tag];
  let rest = BigInt(number);
  for (; rest >= 0x80n; rest >>= 7n) bytes.push(0x80 + Number(rest & 0x7fn));
  return Buffer.from([...bytes, Number(rest)]);
}
