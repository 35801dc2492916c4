import type { OnEvent } from "../../events/events.ts";
import { KvStatus } from "../../gen/kv.ts";
import type { Clock } from "../../platform/ports.ts";
import { sleep } from "../../platform/sleep.ts";
import { callHandler, type KvHandlers } from "../../protocol/handlers.ts";
import { firstRules } from "../../protocol/model/first-rules.ts";
import type { ReadBarriers } from "../node/read-barriers.ts";
import type { StateMachine } from "../state/state-machine.ts";

export interface FirstRulesParts {
  /** The administrators that this server recorded when it founded its cluster, or undefined if it recorded none. */
  readonly firstAdmins?: readonly string[] | undefined;
  /** The administrators that `--admin` names in this start. */
  readonly namedAdmins?: readonly string[] | undefined;
  readonly kv: Pick<KvHandlers, "changeAccess">;
  readonly machine: Pick<StateMachine, "access" | "revision">;
  readonly reads: Pick<ReadBarriers, "pass">;
  readonly clock: Pick<Clock, "after">;
  readonly onEvent: OnEvent;
}

const RETRY_MS = 100;

/**
 * Gives a new cluster its first permissions, with an ordinary write (ADR 65). Every founder proposes it. Only one copy is
 * applied, because each carries version 0 of the permissions.
 */
export class FirstRules {
  private readonly parts: FirstRulesParts;
  private readonly stopping = new AbortController();
  private attempt: Promise<void> | undefined;

  constructor(parts: FirstRulesParts) {
    this.parts = parts;
  }

  /** Whether the cluster may still lack its first permissions. A cluster that has been used keeps those that it has. */
  get areDue(): boolean {
    const { firstAdmins, machine } = this.parts;
    return firstAdmins !== undefined && machine.access.version === 0 && machine.revision === 0;
  }

  /** Keeps trying until the permissions are applied, so that they do not depend on a client's call. */
  async run(): Promise<void> {
    const { signal } = this.stopping;
    while (!signal.aborted && !(await this.ensure())) await sleep(this.parts.clock, RETRY_MS, signal);
    await this.warnIfOpen();
  }

  stop(): void {
    this.stopping.abort();
  }

  /** Makes one attempt if the permissions are due. Resolves with false if they still are. */
  async ensure(): Promise<boolean> {
    if (!this.areDue) return true;
    this.attempt ??= this.propose().finally(() => {
      this.attempt = undefined;
    });
    await this.attempt;
    return !this.areDue;
  }

  /** Warns if `--admin` has had no effect. It catches up first, because this server may not have applied the first grant. */
  private async warnIfOpen(): Promise<void> {
    const { namedAdmins, machine, reads, clock, onEvent } = this.parts;
    const { signal } = this.stopping;
    if (namedAdmins === undefined || !machine.access.isOpen) return;
    while (!signal.aborted && !(await reads.pass())) await sleep(clock, RETRY_MS, signal);
    if (!signal.aborted && machine.access.isOpen) onEvent({ kind: "adminsIgnored", admins: namedAdmins });
  }

  private async propose(): Promise<void> {
    const { firstAdmins, kv, reads, onEvent } = this.parts;
    // Catch up first, because this server may only be behind a cluster that is in use.
    if (!(await reads.pass()) || !this.areDue) return;
    const { result } = await callHandler(kv, "changeAccess", firstRules(firstAdmins!));
    if (result.status === KvStatus.KV_OK) onEvent({ kind: "closed", admins: firstAdmins! });
    await reads.pass();
  }
}
