import { logFor } from "../../../base/debug-log.ts";
import type { OnEvent } from "../../events/events.ts";
import {
  type RaftCommittedConfiguration,
  type RaftReadmitOk,
  type RaftReadmitRes,
  RaftStatus,
  RaftV1Client,
} from "../../gen/raft.ts";
import type { Clock, Disk, Link, Network } from "../../platform/ports.ts";
import { KvServerError } from "../../platform/server-error.ts";
import { sleep } from "../../platform/sleep.ts";
import type { Log } from "../log/log.ts";
import { READMISSION_RETRY_MS, READMISSION_TIMEOUT_MS } from "../policy.ts";
import { type DirectoryIdentity, removedError, settleIdentity } from "./identity.ts";

const debug = logFor("kv:readmission");

export interface ReadmissionOptions {
  readonly identity: DirectoryIdentity & {
    readonly cluster: RaftCommittedConfiguration;
    readonly former: number;
  };
  /** The known addresses of the other members. */
  readonly members: readonly string[];
  readonly network: Network;
  readonly clock: Clock;
  readonly onEvent: OnEvent;
}

/**
 * Brings a server back into its cluster after its disk has lost the end of its log (`DirectoryIdentity.former`).
 *
 * The server may have lost votes, or entries that counted towards a quorum. If it voted now, it could help to elect a
 * leader that lacks a committed entry. So it only asks the leader to make it a joining member, which counts towards no
 * quorum until it has caught up. A majority of the other voters must commit that change. Without such a majority,
 * waiting is the only safe choice.
 */
export class Readmission {
  private readonly options: ReadmissionOptions;
  /** The links to all known members, by address. */
  private readonly links = new Map<string, Link>();
  private isStopped = false;
  private readonly reportedObstacles = new Set<string>();

  constructor(options: ReadmissionOptions) {
    this.options = options;
  }

  stop(): void {
    this.isStopped = true;
  }

  /**
   * @returns the configuration with this server's new incarnation, or null if `stop` was called first
   * @throws KvServerError `REMOVED`, or `DISAGREEMENT` when another data directory has taken its place
   */
  async run(): Promise<RaftReadmitOk | null> {
    const { members, clock } = this.options;
    for (const address of members) this.learnOf(address);
    try {
      while (!this.isStopped) {
        const ok = await firstOf([...this.links].map(([address, link]) => this.ask(address, link)));
        if (ok !== null) return ok;
        await sleep(clock, READMISSION_RETRY_MS);
      }
      return null;
    } finally {
      for (const link of this.links.values()) link.close();
    }
  }

  private learnOf(address: string): void {
    if (this.links.has(address) || address === this.options.identity.address) return;
    this.links.set(address, this.options.network.link(address, { onConnect() {}, onDisconnect() {} }));
  }

  /** Requests readmission from one member. Returns null if that member cannot grant it now. */
  private async ask(address: string, link: Link): Promise<RaftReadmitOk | null> {
    const { server, incarnation, former, cluster } = this.options.identity;
    const args = { cluster: cluster.id, server, incarnation, former };
    const client = new RaftV1Client(link);
    let res: RaftReadmitRes;
    try {
      res = await client.readmit(args, { timeoutMs: READMISSION_TIMEOUT_MS });
      if (res.status === RaftStatus.RAFT_NOT_LEADING) await this.askForMembers(address, client);
    } catch (error) {
      debug("not readmitted: %s", error);
      return null;
    }
    switch (res.status) {
      case RaftStatus.RAFT_OK:
        return res.ok;
      case RaftStatus.RAFT_REMOVED:
        throw removedError();
      case RaftStatus.RAFT_WRONG_INCARNATION:
        throw new KvServerError("DISAGREEMENT", res.refusal.message);
      // Keep trying after these refusals. Even a wrong cluster is not fatal, since it may have reused a former member's
      // address.
      case RaftStatus.RAFT_WRONG_CLUSTER:
      case RaftStatus.RAFT_NOT_NOW:
        this.reportObstacle(res.refusal.message);
        return null;
      default:
        return null;
    }
  }

  /** Fetches a member's list of servers, because the leader may have been added while this server was down. */
  private async askForMembers(called: string, client: RaftV1Client): Promise<void> {
    const { cluster, ...self } = this.options.identity;
    const answer = await client.hello({ self, cluster, called }, { timeoutMs: READMISSION_TIMEOUT_MS });
    if (answer.cluster.id !== cluster.id) return;
    for (const { address } of answer.cluster.members) this.learnOf(address);
  }

  private reportObstacle(obstacle: string): void {
    if (this.reportedObstacles.has(obstacle)) return;
    this.reportedObstacles.add(obstacle);
    this.options.onEvent({ kind: "notReadmitted", message: obstacle });
  }
}

/** Resolves with the first non-null result, or with null if all are null. Rejects if a promise rejects first. */
function firstOf<T>(answers: readonly Promise<T | null>[]): Promise<T | null> {
  return new Promise((resolve, reject) => {
    for (const answer of answers) {
      answer.then((value) => {
        if (value !== null) resolve(value);
      }, reject);
    }
    Promise.all(answers).then(() => resolve(null), reject);
  });
}

/**
 * Completes a readmission, by durably entering the leader's term with the vote already cast. In earlier terms the
 * server might now accept requests that it once refused, and in this term it may have forgotten a vote. It must not act
 * as a member until this has resolved.
 */
export async function settleReadmission(
  { log, disk }: { readonly log: Log; readonly disk: Disk },
  identity: DirectoryIdentity,
  { cluster, term, leader }: RaftReadmitOk,
): Promise<DirectoryIdentity> {
  await log.enterTerm(term, leader);
  return settleIdentity(disk, { ...identity, cluster });
}
