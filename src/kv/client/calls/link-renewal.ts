import { KV_STATUS, type KvHeader } from "../../gen/kv.ts";
import type { ClientWorld, ServerLink } from "../client-world.ts";
import { DEFAULT_TIMEOUT_MS, RENEWED_CHECK_MS, RENEWED_RETRY_MAX_MS } from "../policy.ts";

/** The endpoint whose link is replaced. */
interface LinkOwner {
  current(): ServerLink | undefined;
  open(): ServerLink;
  /** Sends new calls to `link`, on which a response with this header has arrived. */
  switchTo(link: ServerLink, header: KvHeader): void;
}

/** Replaces a connection when the client's certificate has been renewed, but only once the new one works (rule 9.5). */
export class LinkRenewal {
  private readonly world: ClientWorld;
  private readonly owner: LinkOwner;
  private stopChecks: (() => void) | undefined;
  private candidate: ServerLink | undefined;
  private failures = 0;
  private retryAtMs = Number.NEGATIVE_INFINITY;

  constructor(world: ClientWorld, owner: LinkOwner) {
    this.world = world;
    this.owner = owner;
  }

  /** Checks the certificate periodically, for as long as the owner is connected. */
  start(): void {
    this.stopChecks ??= this.world.every(RENEWED_CHECK_MS, () => this.check());
  }

  stop(): void {
    this.stopChecks?.();
    this.stopChecks = undefined;
    this.candidate?.close();
  }

  private check(): void {
    const link = this.owner.current();
    const isDue = this.candidate === undefined && this.world.nowMs() >= this.retryAtMs;
    if (link?.connected !== true) this.stop();
    else if (isDue && link.hasOldCertificate?.()) void this.replace();
  }

  private async replace(): Promise<void> {
    const startMs = this.world.nowMs();
    try {
      this.candidate = this.owner.open();
      const { header } = await this.candidate.call(KV_STATUS, undefined, { timeoutMs: DEFAULT_TIMEOUT_MS });
      if (this.stopChecks !== undefined) this.owner.switchTo(this.candidate, header);
      this.failures = 0;
    } catch {
      // The old connection stays in use. If its certificate comes close to its expiry, the server reports that.
      this.candidate?.close();
      const pauseMs = Math.min(RENEWED_CHECK_MS * 2 ** this.failures, RENEWED_RETRY_MAX_MS);
      // Round the pause to the nearest check.
      this.retryAtMs = startMs + pauseMs - RENEWED_CHECK_MS / 2;
      this.failures += 1;
    }
    this.candidate = undefined;
  }
}
