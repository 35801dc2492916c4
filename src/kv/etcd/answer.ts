import type { Header__Output } from "../gen/etcd.ts";
import { type KvHeader, KvStatus } from "../gen/kv.ts";
import type { KvContext } from "../protocol/handlers.ts";
import type { ArgsOf, KvName, ResOf } from "../protocol/procedures.ts";
import type { EtcdClient } from "./client.ts";
import type { EtcdCall } from "./etcd-call.ts";

/** The procedures that need etcd. Their answers have a header and a result with a status. */
export type RefusableName = Exclude<
  KvName,
  "null" | "status" | "metrics" | "journal" | "storage" | "roundTrips" | "resources" | "clients"
>;

export type ResultOf<N extends RefusableName> = ResOf<N>["result"];

/** The gateway's handlers for the named procedures. A handler may throw `Refused` instead of returning a refusal. */
export type EtcdAnswers<Names extends RefusableName> = {
  readonly [N in Names]: (args: ArgsOf<N>, call: EtcdCall, context: KvContext) => Promise<ResultOf<N>>;
};

export function okWith<Ok>(ok: Ok): { readonly status: typeof KvStatus.KV_OK; readonly ok: Ok } {
  return { status: KvStatus.KV_OK, ok };
}

/** Returns etcd's cluster id, truncated to the 53 bits that `idl/kv.x` allows, or 0 before etcd's first response. */
export function clusterOf({ clusterId }: Header__Output): number {
  return Number(BigInt.asUintN(53, BigInt(clusterId)));
}

/** Builds a response header. The server id is 0, because a gateway is not a member of the cluster. */
export function gatewayHeader({ header }: EtcdClient, revision: number = 0): KvHeader {
  return {
    cluster: clusterOf(header),
    server: 0,
    term: Number(header.raftTerm),
    revision: revision || Number(header.revision),
  };
}
