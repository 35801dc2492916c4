import { RpcError } from "../../../oncrpc/errors.ts";
import type { Awaited } from "../../events/phrases.ts";
import type { RaftCommittedConfiguration, RaftHelloArgs, RaftHelloRes } from "../../gen/raft.ts";
import { failureReason } from "../../platform/liveness/failure-reason.ts";
import type { Clock } from "../../platform/ports.ts";
import { KvServerError } from "../../platform/server-error.ts";
import { sleep } from "../../platform/sleep.ts";
import { type Agreement, agreeOnMembers, introduce, type Newcomer } from "./agreement.ts";

/** Calls RAFT_HELLO at an address. Rejects if no server responds. */
export type AskHello = (address: string, args: RaftHelloArgs) => Promise<RaftHelloRes>;

export interface FormationOptions {
  readonly clock: Clock;
  readonly ask: AskHello;
  /** Decides from the peers' responses which cluster to join. Default: `agreeOnMembers`, which forms a new one. */
  readonly decide?: (newcomer: Newcomer, answers: ReadonlyMap<string, RaftHelloRes>) => Agreement;
  /** The pause between two rounds of RAFT_HELLO calls, apart from the first few. */
  readonly retryMs: number;
  readonly onWaiting: OnWaiting;
  /** Called with the reason why this server is not a member yet, whenever it changes and every ten seconds. */
  readonly onExcluded?: ((message: string) => void) | undefined;
}

/** Called when the set of awaited servers changes, and again every ten seconds. */
export type OnWaiting = (awaited: readonly Awaited[]) => void;

const REMINDER_MS = 10_000;
const EXCLUDED_RETRY_MS = 500;
/** The number of initial RAFT_HELLO rounds with a short retry delay, since servers are usually started together. */
const QUICK_ROUNDS = 10;
const QUICK_RETRY_MS = 10;

/**
 * Finds a server's cluster at its first start, by calling RAFT_HELLO on its peers until they either agree on a new
 * cluster or report an existing one. Incoming calls play no part: each server decides from the responses to its own
 * calls, and all reach the same result.
 */
export class Formation {
  private readonly newcomer: Newcomer;
  private readonly options: FormationOptions;
  private readonly answers = new Map<string, RaftHelloRes>();
  private stopped = false;
  private wasAsked = false;
  /** The reason why the last call failed, by peer address. */
  private readonly failures = new Map<string, string>();
  private waitingFor = "";
  private reportedMs = 0;

  constructor(newcomer: Newcomer, options: FormationOptions) {
    this.newcomer = newcomer;
    this.options = options;
  }

  /** Returns this server's RAFT_HELLO response while it belongs to no cluster. */
  hello(): RaftHelloRes {
    const { self, peerAddresses, beganWith } = this.newcomer;
    return introduce(self, peerAddresses, beganWith);
  }

  stop(): void {
    this.stopped = true;
  }

  /**
   * @returns the cluster, or null if `stop` was called before it was found
   * @throws KvServerError `DISAGREEMENT`
   */
  async run(): Promise<RaftCommittedConfiguration | null> {
    for (let round = 1; !this.stopped; round++) {
      const agreement = this.decide();
      if (agreement.kind === "disagreement") throw new KvServerError("DISAGREEMENT", agreement.message);
      if (agreement.kind === "agreed") return agreement.cluster;
      if (agreement.kind === "waiting") this.reportWaiting(agreement);
      else if (this.wasAsked && this.shouldReport(agreement.message))
        this.options.onExcluded?.(agreement.message);
      await this.askAll();
      const { kind } = this.decide();
      if (kind === "waiting")
        await sleep(this.options.clock, round <= QUICK_ROUNDS ? QUICK_RETRY_MS : this.options.retryMs);
      // Retry less often, because each call from a non-member costs the cluster a quorum check.
      if (kind === "excluded") await sleep(this.options.clock, EXCLUDED_RETRY_MS);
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

  private shouldReport(now: string): boolean {
    const nowMs = this.options.clock.nowMs();
    if (now === this.waitingFor && nowMs - this.reportedMs < REMINDER_MS) return false;
    this.waitingFor = now;
    this.reportedMs = nowMs;
    return true;
  }

  private reportWaiting({ forAddresses, problem }: Extract<Agreement, { kind: "waiting" }>): void {
    if (this.answers.size + forAddresses.length === 0 || !this.shouldReport(forAddresses.join())) return;
    this.options.onWaiting(
      forAddresses.map((address) => ({ address, reason: problem ?? this.failures.get(address) })),
    );
  }
}

/**
 * Describes why a RAFT_HELLO call failed. A member returns SYSTEM_ERR to an unknown server when it cannot confirm the
 * member list with a quorum.
 */
function reasonOf(error: RpcError): string {
  return error.code === "SYSTEM_ERR"
    ? "its cluster has no quorum; run kv_client status for advice"
    : failureReason(error);
}
