import { type KvReplicasOk, KvStanding, KvStatus } from "../gen/kv.ts";
import { Deadline } from "../platform/deadline.ts";
import { sleep } from "../platform/sleep.ts";
import { PROCEDURES } from "../protocol/procedures.ts";
import { refusal } from "../protocol/refusal.ts";
import { confirmRights } from "./access.ts";
import { type EtcdAnswers, okWith } from "./answer.ts";
import { Refused, unless } from "./errors.ts";
import type { LockWaiters } from "./lock-waiters.ts";
import type { EtcdMembers } from "./members.ts";
import { COMPACT } from "./protocol.ts";
import { type EtcdParts, EtcdReader } from "./reader.ts";
import type { RestoreGuard } from "./restore-guard.ts";
import type { Waits } from "./waits.ts";
import type { EtcdWatchers } from "./watchers.ts";

export interface ClusterParts extends EtcdParts {
  readonly members: EtcdMembers;
  readonly watchers: EtcdWatchers;
  readonly lockWaiters: LockWaiters;
  readonly restores: RestoreGuard;
  readonly waits: Waits;
}

const REPLICAS_PAUSE_MS = { least: 5, most: 200 };

/** Returns the handlers for the cluster-wide procedures. */
export function clusterAnswers(parts: ClusterParts): EtcdAnswers<"members" | "replicas" | "compact"> {
  const { etcd, watchers, waits } = parts;
  return {
    async members({ consistency }, call) {
      await new EtcdReader(parts, call, 0, consistency).read();
      const { members, leader, latest } = await parts.members.look();
      return okWith({
        leader,
        lastIndex: Number(latest?.raftIndex ?? 0),
        members: members.map(({ seat }) => seat),
      });
    },
    async replicas(args, call, context) {
      await new EtcdReader(parts, call).read();
      if (args.revision > call.revision) return refusal(KvStatus.KV_FUTURE_REVISION);
      const count = (signal: AbortSignal): Promise<KvReplicasOk> =>
        countReplicas(parts, args.revision, signal);
      return okWith(
        await waits.run(context, (gone) =>
          new Deadline(etcd.clock, PROCEDURES.replicas.waitMs!(args), gone).withSignal(count),
        ),
      );
    },
    async compact({ revision }, call) {
      await confirmRights(parts, call);
      const done = await etcd.ask(call, "conditional", COMPACT, { revision }).catch(unless("COMPACTED"));
      const oldest = done === undefined ? await new EtcdReader(parts, call).oldest(revision - 1) : revision;
      watchers.compacted(oldest);
      return okWith({ oldest });
    },
  };
}

async function countReplicas(
  { etcd, members }: ClusterParts,
  revision: number,
  signal: AbortSignal,
): Promise<KvReplicasOk> {
  for (let pauseMs = REPLICAS_PAUSE_MS.least; ; pauseMs = Math.min(2 * pauseMs, REPLICAS_PAUSE_MS.most)) {
    const voters = (await members.look()).members.filter(({ seat }) => seat.standing === KvStanding.KV_VOTER);
    if (voters.length === 0)
      throw new Refused(KvStatus.KV_UNAVAILABLE, "etcd did not return its member list");
    const having = voters.filter(({ status }) => Number(status?.header?.revision ?? 0) >= revision).length;
    const mayGrow = having < voters.filter(({ seat }) => seat.reachable).length;
    // Report at least a majority: a readable revision is on that many disks, even if fewer members respond now.
    if (!mayGrow || signal.aborted)
      return { replicas: Math.max(having, Math.floor(voters.length / 2) + 1), members: voters.length };
    await sleep(etcd.clock, pauseMs);
  }
}

function leftToEtcd(advice: string): () => Promise<never> {
  return () =>
    Promise.reject(new Refused(KvStatus.KV_INVALID, `this server is a gateway to etcd: ${advice}`));
}

const snapshots = leftToEtcd("make backups with etcdctl snapshot save");
const settings = leftToEtcd(
  "set history and quota with etcd's --auto-compaction-retention and --quota-backend-bytes",
);

/** Handlers that reject unsupported administrative calls, and name the etcd tool to use instead. */
export const LEFT_TO_ETCD: EtcdAnswers<
  | "changeMembers"
  | "changeMembersSince"
  | "moveLeader"
  | "snapshotOpen"
  | "snapshotRead"
  | "snapshotHistory"
  | "settings"
  | "changeSettings"
> = {
  changeMembers: leftToEtcd("change its members with etcdctl member"),
  changeMembersSince: leftToEtcd("change its members with etcdctl member"),
  moveLeader: leftToEtcd("move its leader with etcdctl move-leader"),
  snapshotOpen: snapshots,
  snapshotRead: snapshots,
  snapshotHistory: snapshots,
  settings,
  changeSettings: settings,
};
