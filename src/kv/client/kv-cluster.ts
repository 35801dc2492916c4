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
import { OF_NEW_MEMBER } from "./known-options.ts";

export interface KvMembersOptions extends KvCallOptions {
  /** True: one server says which members it knows of, without a majority. Default: false. */
  readonly serializable?: boolean;
}

export interface KvAddMemberOptions extends KvCallOptions {
  /** The server gets a copy of the data, but no vote until it is promoted. Default: false. */
  readonly learner?: boolean;
}

/**
 * The members and the leader of a cluster. Servers are named by their ids.
 *
 * Every call can safely be repeated. Calls fail like those of `KvClient`; a refused change is a
 * `KvRefusedError`: `NOT_FOUND` for a server that is not a member, `UNSAFE` where the cluster could lose its
 * majority, `INVALID`.
 */
export class KvCluster {
  private readonly deliver: (call: KvCall, options: KvCallOptions) => Delivery;

  constructor(deliver: (call: KvCall, options: KvCallOptions) => Delivery) {
    this.deliver = deliver;
  }

  async members(options: KvMembersOptions = {}): Promise<KvMembersOk> {
    const consistency =
      options.serializable === true ? KvConsistency.KV_SERIALIZABLE : KvConsistency.KV_LINEARIZABLE;
    const delivery = this.deliver(KV_MEMBERS, options);
    const { result } = await delivery.carryOut(KV_MEMBERS, { consistency });
    if (result.status === KvStatus.KV_OK) return result.ok;
    throw delivery.refusal(result);
  }

  /**
   * Adds a server, which is to be started with the id that comes back. It votes as soon as it has caught up.
   * @param address  `host:port` under which the others will reach it
   */
  async addMember(address: string, options: KvAddMemberOptions = {}): Promise<KvChangeMembersOk> {
    const add = { address, learner: OF_NEW_MEMBER.check(options).learner === true };
    return this.change({ kind: KvChangeKind.KV_ADD_MEMBER, add }, options);
  }

  /** Gives a learner a vote as soon as it has caught up. */
  promoteMember(server: number, options: KvCallOptions = {}): Promise<KvChangeMembersOk> {
    return this.change({ kind: KvChangeKind.KV_PROMOTE_MEMBER, promote: server }, options);
  }

  /** Removes a server for good: it stops, and its id is not used again. */
  removeMember(server: number, options: KvCallOptions = {}): Promise<KvChangeMembersOk> {
    return this.change({ kind: KvChangeKind.KV_REMOVE_MEMBER, remove: server }, options);
  }

  /** Tells the cluster the new address of a server, which is then to be started there. */
  updateMember(server: number, address: string, options: KvCallOptions = {}): Promise<KvChangeMembersOk> {
    return this.change({ kind: KvChangeKind.KV_UPDATE_MEMBER, update: { server, address } }, options);
  }

  /**
   * Makes another server the leader.
   * @param server  which one; 0: whichever is ready soonest
   * @returns who leads now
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
