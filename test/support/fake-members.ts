import {
  type KvChange,
  type KvChangeMembersRes,
  type KvMembersOk,
  type KvMoveLeaderRes,
  KvStatus,
} from "../../src/kv/gen/kv.ts";
import type { RaftConfiguration } from "../../src/kv/gen/raft.ts";
import { foundingCluster } from "../../src/kv/native/members/cluster.ts";
import { planChange } from "../../src/kv/native/members/plan-change.ts";

/** The scripted members of a fake cluster. The real planner decides on changes, but a new member never catches up. */
export class FakeMembers {
  configuration: RaftConfiguration;
  leader = 1;
  lastIndex = 9;
  /** The ids of the unreachable members. */
  readonly gone: Set<number>;

  constructor(servers: number, gone: readonly number[] = []) {
    this.gone = new Set(gone);
    const members = Array.from({ length: servers }, (_, at) => ({
      server: at + 1,
      incarnation: 0,
      address: `localhost:${9001 + at}`,
    }));
    this.configuration = foundingCluster(1, members);
  }

  get now(): KvMembersOk {
    return {
      leader: this.leader,
      lastIndex: this.lastIndex,
      members: this.configuration.members.map(({ server, address, standing }) => ({
        server,
        address,
        standing,
        reachable: !this.gone.has(server),
        matchIndex: standing === 0 && !this.gone.has(server) ? this.lastIndex : 0,
      })),
    };
  }

  change(change: KvChange): KvChangeMembersRes["result"] {
    const { configuration, leader } = this;
    const plan = planChange(change, {
      configuration,
      leader,
      isReachable: (server) => !this.gone.has(server),
    });
    if (plan.kind === "refuse") return { status: plan.status, message: plan.message };
    if (plan.kind === "propose") this.configuration = plan.configuration;
    return { status: KvStatus.KV_OK, ok: { server: plan.server, now: this.now } };
  }

  moveLeader(server: number): KvMoveLeaderRes["result"] {
    if (this.gone.has(server))
      return { status: KvStatus.KV_UNSAFE, message: `server ${server} cannot be reached` };
    this.leader = server === 0 ? 2 : server;
    return { status: KvStatus.KV_OK, leader: this.leader };
  }
}
