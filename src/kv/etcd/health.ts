import { SOFTWARE } from "../../base/version.ts";
import { KvServerError } from "../errors.ts";
import { KvConsistency, KvRole, type KvServerStatus } from "../gen/kv.ts";
import { clusterOf } from "./answer.ts";
import type { ClusterParts } from "./cluster-answers.ts";
import { EtcdError } from "./errors.ts";
import { NO_KEY } from "./keys.ts";
import { alarmsOf } from "./members.ts";
import { EtcdReader } from "./reader.ts";

export type EtcdEvent =
  /** All is well with etcd, for the first time or again. */
  | { readonly kind: "etcdServes"; readonly version: string; readonly members: number }
  | { readonly kind: "etcdProblem"; readonly message: string }
  /** The gateway cannot go on; the process must end. */
  | { readonly kind: "failed"; readonly error: unknown };

const LOOK_MS = 1_000;
/** To count keys etcd walks over all of them. That may take this share of its time. */
const COUNTING_SHARE = 0.01;

/** Looks at etcd every second: tells the operator what changes, and keeps rights and feeds from going stale. */
export class EtcdHealth {
  private readonly parts: ClusterParts;
  private readonly onEvent: (event: EtcdEvent) => void;
  private told: string | undefined;
  private last = { cluster: 0, revision: 0 };
  private counted = { keys: 0, againMs: 0 };
  private cancel: () => void = () => {};
  private isStopped = false;

  constructor(parts: ClusterParts, onEvent: (event: EtcdEvent) => void) {
    this.parts = parts;
    this.onEvent = onEvent;
  }

  /**
   * An etcd that is down is waited for.
   * @throws KvServerError `USAGE` (the promise) when etcd answers, and does not let the gateway in
   */
  async start(): Promise<void> {
    const failure = await this.read();
    if (failure !== undefined && ["NOT_AUTHENTICATED", "DENIED", "TOKEN_OLD"].includes(failure.code))
      throw new KvServerError("USAGE", failure.message);
    await this.report(failure);
  }

  stop(): void {
    this.isStopped = true;
    this.cancel();
  }

  /** Makes a linearizable read. Resolves with what is in its way; undefined: nothing. */
  async read(): Promise<EtcdError | undefined> {
    const { etcd, rights, watchers } = this.parts;
    const before = { ...this.last, revision: Math.max(this.last.revision, rights.asOf) };
    const reader = new EtcdReader(this.parts, etcd.newCall());
    try {
      await reader.read();
    } catch (error) {
      if (error instanceof EtcdError) return error;
      throw error;
    }
    this.last = { cluster: clusterOf(etcd.header), revision: reader.revision };
    if (reader.revision < before.revision || (before.cluster !== 0 && before.cluster !== this.last.cluster)) {
      rights.asOf = 0;
      watchers.restored(before.revision);
      this.onEvent({
        kind: "etcdProblem",
        message: `etcd was restored or replaced: its revision has gone from ${before.revision} to ${reader.revision}`,
      });
      return this.read();
    }
    watchers.check(reader.revision);
    return undefined;
  }

  /** For KV_STATUS. */
  async status(): Promise<KvServerStatus> {
    const cluster = await this.parts.members.look();
    const { members, leader, latest } = cluster;
    if (latest !== undefined) await this.countKeys();
    const index = Number(latest?.raftIndex ?? 0);
    return {
      software: `${SOFTWARE} on etcd ${latest?.version ?? ""}`.trim(),
      role: KvRole.KV_FOLLOWER,
      leader,
      lastIndex: index,
      commitIndex: index,
      appliedIndex: Number(latest?.raftAppliedIndex ?? 0),
      keys: this.counted.keys,
      storeHash: 0,
      sessions: 0,
      memoryBytes: process.memoryUsage.rss(),
      alarms: alarmsOf(cluster).reduce((all, { alarm }) => all | alarm, 0),
      members: members.map(({ seat }) => seat),
    };
  }

  private async countKeys(): Promise<void> {
    const { etcd } = this.parts;
    const beganMs = etcd.clock.nowMs();
    if (beganMs < this.counted.againMs) return;
    this.counted.againMs = Number.POSITIVE_INFINITY;
    const reader = new EtcdReader(this.parts, etcd.newCall(LOOK_MS), 0, KvConsistency.KV_SERIALIZABLE);
    // The gateway's user may not have the right to all keys.
    const keys = await reader.count({ start: NO_KEY, end: NO_KEY }).catch(() => this.counted.keys);
    this.counted = { keys, againMs: beganMs + (etcd.clock.nowMs() - beganMs) / COUNTING_SHARE };
  }

  private async report(failure: EtcdError | undefined): Promise<void> {
    const cluster = await this.parts.members.look();
    if (this.isStopped) return;
    const away = cluster.members.filter(({ seat }) => !seat.reachable).map(({ seat }) => seat.address);
    const problems = new Set(alarmsOf(cluster).map(({ message }) => message));
    if (away.length > 0) problems.add(`etcd does not answer at ${away.join(" and ")}`);
    const problem = failure?.message ?? ([...problems].join("; and ") || undefined);
    // Which member fails first differs from one look to the next.
    const state = failure?.code ?? problem ?? "";
    if (state !== this.told)
      this.onEvent(
        problem === undefined
          ? { kind: "etcdServes", version: cluster.latest?.version ?? "", members: cluster.members.length }
          : { kind: "etcdProblem", message: problem },
      );
    this.told = state;
    this.cancel = this.parts.etcd.clock.after(LOOK_MS, () => {
      this.read()
        .then((next) => this.report(next))
        .catch((error: unknown) => this.onEvent({ kind: "failed", error }));
    });
  }
}
