import {
  KV_CHANGE_MEMBERS,
  KV_MEMBERS,
  KV_MOVE_LEADER,
  type KvChange,
  KvChangeKind,
  type KvChangeMembersOk,
  KvConsistency,
  type KvMembersOk,
  KvStatus,
} from "../gen/kv.ts";
import type { KvCall } from "../procedures.ts";
import type { KvCallOptions } from "./call-options.ts";
import type { Delivery } from "./delivery.ts";
import { NEW_MEMBER_OPTIONS } from "./known-options.ts";

export interface KvMembersOptions extends KvCallOptions {
  /** If true, one server returns the members that it knows, without contacting a quorum. Default: false. */
  readonly serializable?: boolean | undefined;
}

export interface KvAddMemberOptions extends KvCallOptions {
  /**
   * If true, the server is a learner: it receives the data, but does not vote until it is promoted. Default:
   * false.
   */
  readonly learner?: boolean | undefined;
}

/**
 * Manages the members and the leader of a cluster. Servers are identified by their ids.
 *
 * Every call is safe to retry, and can fail in the same ways as the calls of `KvClient`. A rejected change
 * throws `KvRefusedError`. Its code is `NOT_FOUND` if the server is not a member, `UNSAFE` if the cluster
 * could lose its quorum, and `INVALID` for other invalid changes.
 */
export class KvCluster {
  private readonly deliver: (call: KvCall, options: KvCallOptions) => Delivery;

  constructor(deliver: (call: KvCall, options: KvCallOptions) => Delivery) {
    this.deliver = deliver;
  }

  /** Returns the members of the cluster and the current leader. */
  async members(options: KvMembersOptions = {}): Promise<KvMembersOk> {
    const consistency =
      options.serializable === true ? KvConsistency.KV_SERIALIZABLE : KvConsistency.KV_LINEARIZABLE;
    const delivery = this.deliver(KV_MEMBERS, options);
    const { result } = await delivery.carryOut(KV_MEMBERS, { consistency });
    if (result.status === KvStatus.KV_OK) return result.ok;
    throw delivery.refusal(result);
  }

  /**
   * Adds a server. Start the server with the returned id. Unless it is a learner, it becomes a voter once it
   * has caught up.
   * @param address  the `host:port` at which the other servers will reach it
   */
  async addMember(address: string, options: KvAddMemberOptions = {}): Promise<KvChangeMembersOk> {
    const add = { address, learner: NEW_MEMBER_OPTIONS.check(options).learner === true };
    return this.change({ kind: KvChangeKind.KV_ADD_MEMBER, add }, options);
  }

  /** Promotes a learner to a voter once it has caught up. */
  promoteMember(server: number, options: KvCallOptions = {}): Promise<KvChangeMembersOk> {
    return this.change({ kind: KvChangeKind.KV_PROMOTE_MEMBER, promote: server }, options);
  }

  /** Permanently removes a server. The server stops, and its id is never reused. */
  removeMember(server: number, options: KvCallOptions = {}): Promise<KvChangeMembersOk> {
    return this.change({ kind: KvChangeKind.KV_REMOVE_MEMBER, remove: server }, options);
  }

  /** Changes the address of a server. Restart the server at the new address afterwards. */
  updateMember(server: number, address: string, options: KvCallOptions = {}): Promise<KvChangeMembersOk> {
    return this.change({ kind: KvChangeKind.KV_UPDATE_MEMBER, update: { server, address } }, options);
  }

  /**
   * Transfers leadership to another server.
   * @param server  the id of the new leader, or 0 for the server that is ready first
   * @returns the id of the new leader
   */
  async moveLeader(server: number = 0, options: KvCallOptions = {}): Promise<number> {
    const delivery = this.deliver(KV_MOVE_LEADER, options);
    const { result } = await delivery.carryOut(KV_MOVE_LEADER, { server });
    if (result.status === KvStatus.KV_OK) return result.leader;
    throw delivery.refusal(result);
  }

  private async change(change: KvChange, options: KvCallOptions): Promise<KvChangeMembersOk> {
    const delivery = this.deliver(KV_CHANGE_MEMBERS, options);
    const { result } = await delivery.carryOut(KV_CHANGE_MEMBERS, { change });
    if (result.status === KvStatus.KV_OK) return result.ok;
    throw delivery.refusal(result);
  }
}
