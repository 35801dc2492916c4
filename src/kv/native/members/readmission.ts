import { logFor } from "../../../base/debug-log.ts";
import {
  type RaftCluster,
  type RaftReadmitOk,
  type RaftReadmitRes,
  RaftStatus,
  RaftV1Client,
} from "../../gen/raft.ts";
import type { Clock, Disk, Link, Network } from "../../platform/ports.ts";
import { KvServerError } from "../../platform/server-error.ts";
import type { Log } from "../log/log.ts";
import { type Identity, removedError, settleIdentity } from "./identity.ts";

const debug = logFor("kv:readmission");

/** Between two rounds of questions. */
const RETRY_MS = 100;
const CALL_TIMEOUT_MS = 5_000;

export interface ReadmissionOptions {
  readonly identity: Identity & { readonly cluster: RaftCluster; readonly former: number };
  /** Other members, as far as they are known. */
  readonly members: readonly string[];
  readonly network: Network;
  readonly clock: Clock;
  /** The leader says what stands against it for now. */
  readonly onObstacle: (message: string) => void;
}

/**
 * Brings a server back to its cluster whose disk has lost the end of its log (`Identity.former`).
 *
 * What is lost may be votes, or entries that a majority was made of. Were the server to vote as if it had
 * never had them, it could help a leader into office that lacks a committed entry. So it does nothing but ask
 * for the leader, which makes it one that is joining: from then on its majorities are made without it, until
 * it has caught up. That is committed by a majority of the others; when there is none, it is right that
 * nothing goes on.
 */
export class Readmission {
  private readonly options: ReadmissionOptions;
  /** To all members of whom it has heard, by their addresses. */
  private readonly links = new Map<string, Link>();
  private isStopped = false;
  private readonly toldObstacles = new Set<string>();

  constructor(options: ReadmissionOptions) {
    this.options = options;
  }

  stop(): void {
    this.isStopped = true;
  }

  /**
   * @returns the cluster with this server as another one in it; null when it was stopped before
   * @throws KvServerError `REMOVED`, or `DISAGREEMENT` when another data directory has taken its place
   */
  async run(): Promise<RaftReadmitOk | null> {
    const { members, clock } = this.options;
    for (const address of members) this.learnOf(address);
    try {
      while (!this.isStopped) {
        const ok = await firstOf([...this.links].map(([address, link]) => this.ask(address, link)));
        if (ok !== null) return ok;
        await new Promise<void>((resolve) => {
          clock.after(RETRY_MS, resolve);
        });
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

  /** null: this server cannot say, or not yet. */
  private async ask(address: string, link: Link): Promise<RaftReadmitOk | null> {
    const { server, incarnation, former, cluster } = this.options.identity;
    const args = { cluster: cluster.id, server, incarnation, former };
    const client = new RaftV1Client(link);
    let res: RaftReadmitRes;
    try {
      res = await client.readmit(args, { timeoutMs: CALL_TIMEOUT_MS });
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
      // Another cluster may have the address of a member that left.
      case RaftStatus.RAFT_WRONG_CLUSTER:
      case RaftStatus.RAFT_NOT_NOW:
        this.tell(res.refusal.message);
        return null;
      default:
        return null;
    }
  }

  /** The leader may be a server that was added while this one was away. */
  private async askForMembers(called: string, client: RaftV1Client): Promise<void> {
    const { cluster, ...self } = this.options.identity;
    const answer = await client.hello({ self, cluster, called }, { timeoutMs: CALL_TIMEOUT_MS });
    if (answer.cluster.id !== cluster.id) return;
    for (const { address } of answer.cluster.members) this.learnOf(address);
  }

  private tell(obstacle: string): void {
    if (this.toldObstacles.has(obstacle)) return;
    this.toldObstacles.add(obstacle);
    this.options.onObstacle(obstacle);
  }
}

/**
 * The first that is not null, however long the others take; null when all are. Rejects with the first that
 * does.
 */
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
 * What a server does with the answer before it takes part in anything. Before the leader's term it may have
 * refused what it would take now, and in that very term have voted for somebody else who still counts on it:
 * so it enters the term, with its vote spent. Only when that is on the disk it is a member like any other.
 */
export async function settleReadmission(
  { log, disk }: { readonly log: Log; readonly disk: Disk },
  identity: Identity,
  { cluster, term, leader }: RaftReadmitOk,
): Promise<Identity> {
  await log.enterTerm(term, leader);
  return settleIdentity(disk, { ...identity, cluster });
}
