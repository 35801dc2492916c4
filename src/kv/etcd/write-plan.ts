import type { Compare, RequestOp, ResponseOp__Output } from "../gen/etcd.ts";
import type { GatewayWrite } from "../gen/gateway.ts";
import type { EtcdClient } from "./client.ts";
import type { EtcdCall } from "./etcd-call.ts";

/** The fields of a session record from which a retry reconstructs the write's result. See `idl/gateway.x`. */
export type WriteNotes = Pick<GatewayWrite, "branch" | "number" | "readRevision">;

/** The etcd transaction for one attempt at a write. */
export interface WritePlan<Result> {
  readonly compares: readonly Compare[];
  readonly ops: readonly RequestOp[];
  readonly notes?: Partial<WriteNotes>;
  /** True if the write may turn out not to need these operations. If etcd rejects them, it is planned again. */
  readonly isSpeculative?: boolean;
  /**
   * Called if etcd rejects the transaction as too large.
   * @returns a smaller plan with the same effect, or undefined if the write must be planned again
   */
  shrink?(etcd: EtcdClient, call: EtcdCall): Promise<WritePlan<Result> | undefined>;
  /** Builds the result after the commit, from etcd's responses to `ops`. */
  result(revision: number, responses: readonly ResponseOp__Output[]): Result | Promise<Result>;
}
