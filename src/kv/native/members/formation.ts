import { RpcError } from "../../../oncrpc/errors.ts";
import { failureOfError } from "../../client/calls/try-failure.ts";
import type { RaftCluster, RaftHelloArgs, RaftHelloRes } from "../../gen/raft.ts";
import type { Clock } from "../../platform/ports.ts";
import { KvServerError } from "../../platform/server-error.ts";
import { type Agreement, agreeOnMembers, introduce, type Newcomer } from "./agreement.ts";

/** Asks the server at an address who it is; rejects when there is none. */
export type AskHello = (address: string, args: RaftHelloArgs) => Promise<RaftHelloRes>;

export interface FormationOptions {
  readonly clock: Clock;
  readonly ask: AskHello;
  /** What the answers come to. Default: the servers that are named form a cluster, see `agreeOnMembers`. */
  readonly decide?: (newcomer: Newcomer, answers: ReadonlyMap<string, RaftHelloRes>) => Agreement;
  /** The pause between two rounds of questions, apart from the first few. */
  readonly retryMs: number;
  readonly onWaiting: OnWaiting;
  /** Told why this server is no member yet, when that changes and every ten seconds. */
  readonly onExcluded?: ((message: string) => void) | undefined;
}

/** A server whose answer is missing. */
export interface Awaited {
  readonly address: string;
  /** Why, as far as that is known; one line for people. */
  readonly reason: string | undefined;
}

/** Called when other servers are waited for than before, and again every ten seconds. */
export type OnWaiting = (awaited: readonly Awaited[]) => void;

const REMINDER_MS = 10_000;
const EXCLUDED_RETRY_MS = 500;
/** Servers are usually started together, so the first rounds follow each other quickly. */
const QUICK_ROUNDS = 10;
const QUICK_RETRY_MS = 10;

/**
 * Finds out to which cluster a server belongs, at its first start: asks others who they are until that is
 * clear. Either they form one together, or it joins one that there is.
 *
 * A server that is asked learns nothing from it: each forms the cluster for itself, from answers to its own
 * questions, and comes to the same result.
 */
export class Formation {
  private readonly newcomer: Newcomer;
  private readonly options: FormationOptions;
  private readonly answers = new Map<string, RaftHelloRes>();
  private stopped = false;
  private wasAsked = false;
  /** Why those that have not answered did not. */
  private readonly failures = new Map<string, string>();
  private waitingFor = "";
  private reportedMs = 0;

  constructor(newcomer: Newcomer, options: FormationOptions) {
    this.newcomer = newcomer;
    this.options = options;
  }

  /** What this server says to a peer that asks, until it belongs to a cluster. */
  hello(): RaftHelloRes {
    const { self, peerAddresses, beganWith } = this.newcomer;
    return introduce(self, peerAddresses, beganWith);
  }

  stop(): void {
    this.stopped = true;
  }

  /**
   * @returns the cluster; null when it was stopped before there was one
   * @throws KvServerError `DISAGREEMENT`
   */
  async run(): Promise<RaftCluster | null> {
    for (let round = 1; !this.stopped; round++) {
      const agreement = this.decide();
      if (agreement.kind === "disagreement") throw new KvServerError("DISAGREEMENT", agreement.message);
      if (agreement.kind === "agreed") return agreement.cluster;
      if (agreement.kind === "waiting") this.reportWaiting(agreement);
      else if (this.wasAsked && this.isNews(agreement.message)) this.options.onExcluded?.(agreement.message);
      await this.askAll();
      const { kind } = this.decide();
      if (kind === "waiting") await this.pause(round <= QUICK_ROUNDS ? QUICK_RETRY_MS : this.options.retryMs);
      // A member asks a majority before it answers a stranger.
      if (kind === "excluded") await this.pause(EXCLUDED_RETRY_MS);
    }
    return null;
  }

  private decide(): Agreement {
    return (this.options.decide ?? agreeOnMembers)(this.newcomer, this.answers);
  }

  /**
   * Asks every peer again, also those that answered before: they may have been started again with other
   * flags.
   */
  private async askAll(): Promise<void> {
    const { self } = this.newcomer;
    await Promise.all(
      this.newcomer.peerAddresses.map(async (address) => {
        try {
          const { cluster } = this.hello();
          this.answers.set(address, await this.options.ask(address, { self, cluster, called: address }));
          this.failures.delete(address);
        } catch (error) {
          this.answers.delete(address);
          if (error instanceof RpcError) this.failures.set(address, reasonOf(error));
        }
      }),
    );
    this.wasAsked = true;
  }

  private isNews(now: string): boolean {
    const nowMs = this.options.clock.nowMs();
    if (now === this.waitingFor && nowMs - this.reportedMs < REMINDER_MS) return false;
    this.waitingFor = now;
    this.reportedMs = nowMs;
    return true;
  }

  private reportWaiting({ forAddresses, problem }: Extract<Agreement, { kind: "waiting" }>): void {
    if (this.answers.size + forAddresses.length === 0 || !this.isNews(forAddresses.join())) return;
    this.options.onWaiting(
      forAddresses.map((address) => ({ address, reason: problem ?? this.failures.get(address) })),
    );
  }

  private pause(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      this.options.clock.after(delayMs, resolve);
    });
  }
}

/** A member returns SYSTEM_ERR to an unknown server when it cannot confirm the member list with a quorum. */
function reasonOf(error: RpcError): string {
  return error.code === "SYSTEM_ERR"
    ? "its cluster has no quorum; run kv_client status for advice"
    : failureOfError(error).reason;
}
