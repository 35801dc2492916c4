import { logFor } from "../../../base/debug-log.ts";
import { failureOfError } from "../../client/calls/try-failure.ts";
import { KvUnavailableError } from "../../client/errors.ts";
import {
  type KvLine,
  type KvMetric,
  type KvResource,
  type KvResourcesArgs,
  type KvResourcesRes,
  type KvSeat,
  KvV1Client,
} from "../../gen/kv.ts";
import { distantTimeout } from "../../platform/liveness/timeouts.ts";
import type { Clock, Link } from "../../platform/ports.ts";
import { needsAttention } from "../../protocol/resources.ts";
import { type ClientList, listClients } from "../diagnosis/client-list.ts";
import type { MemberView } from "../diagnosis/cluster-view.ts";
import {
  CLUSTER_POLL_AGE_MAX_MS,
  CLUSTER_POLL_MS,
  CLUSTER_POLL_TIMEOUT_MS,
  CLUSTER_POLLS_KEPT,
} from "../policy.ts";
import { type Figures, figuresBetween } from "./figures.ts";
import type { Monitor } from "./monitor.ts";

const debug = logFor("kv:monitor");

/** A member as of the last poll. Its report can name the holders of resources, which only administrators may see. */
export interface ObservedMember extends MemberView {
  /** The member's metrics. The list is empty if the member does not respond. */
  readonly metrics: readonly KvMetric[];
  /** The member's latest journal lines, which are kept when it stops answering. */
  readonly lines: readonly KvLine[];
  /** The time of the first poll at which the member stopped responding. It is undefined if no poll saw that happen. */
  readonly downSinceMs?: number | undefined;
}

/** The servers' figures at one point in time, by server id. */
export interface Moment {
  readonly timeMs: number;
  readonly figures: ReadonlyMap<number, Figures>;
}

export interface ClusterWatchParts {
  readonly clock: Clock;
  readonly monitor: Monitor;
}

/**
 * Polls all members every few seconds and keeps an hour of results. Any server can therefore show the whole
 * cluster, including what another server did before it stopped.
 */
export class ClusterWatch {
  /** Resolves when the first poll has finished. */
  readonly firstLook: Promise<void>;
  private readonly parts: ClusterWatchParts;
  private readonly links = new Map<string, Link>();
  private seen: readonly ObservedMember[] = [];
  private past: readonly Moment[] = [];
  private polledMs = 0;
  /** The time of day at which the poll of `seen` began. Unlike the monotonic clock, it counts a machine's sleep. */
  private seenAtMs = Number.NEGATIVE_INFINITY;
  private runningPoll: Promise<void> | undefined;
  private cancel: () => void = () => {};
  private isClosed = false;

  constructor(parts: ClusterWatchParts) {
    this.parts = parts;
    this.firstLook = this.pollNow();
  }

  get members(): readonly ObservedMember[] {
    return this.seen;
  }

  /** The chart data of the retained polls, oldest first. */
  get moments(): readonly Moment[] {
    return this.past;
  }

  /** Polls again if the last poll is old, as it is after this server has hung. Returns whether `members` is current. */
  async refresh(): Promise<boolean> {
    // A poll that is already running may have begun before the hang.
    if (!this.isCurrent) await this.runningPoll;
    if (!this.isCurrent && !this.isClosed) await this.pollNow();
    return this.isCurrent;
  }

  /** Asks all members for their clients. The caller must check the viewer's permission. */
  async clients(): Promise<ClientList> {
    const { monitor } = this.parts;
    const [{ self }] = await Promise.all([monitor.seats(), this.refresh()]);
    const own = this.seen.find(({ seat }) => seat?.server === self)?.report.address;
    return listClients(this.seen, (address) => {
      if (address === own) return monitor.askForClients();
      const link = this.linkTo(address);
      return new KvV1Client(link).clients(distantTimeout(link, CLUSTER_POLL_TIMEOUT_MS));
    });
  }

  close(): void {
    this.isClosed = true;
    this.cancel();
    for (const link of this.links.values()) link.close();
  }

  private get isCurrent(): boolean {
    return Math.abs(this.parts.clock.timeOfDayMs() - this.seenAtMs) <= CLUSTER_POLL_AGE_MAX_MS;
  }

  private pollNow(): Promise<void> {
    this.runningPoll ??= this.pollAndSchedule();
    return this.runningPoll;
  }

  private async pollAndSchedule(): Promise<void> {
    this.cancel();
    await this.poll().catch((error: unknown) => debug("%O", error));
    this.runningPoll = undefined;
    if (this.isClosed) return;
    this.cancel = this.parts.clock.after(CLUSTER_POLL_MS, () => void this.pollNow());
  }

  private async poll(): Promise<void> {
    const { monitor, clock } = this.parts;
    const startedAtMs = clock.timeOfDayMs();
    const { self, seats } = await monitor.seats();
    const before = new Map(this.seen.map((member) => [member.seat?.server, member.metrics]));
    const members = await Promise.all(
      seats.map((seat) => (seat.server === self ? this.pollSelf(seat) : this.pollPeer(seat))),
    );
    const nowMs = clock.nowMs();
    const seconds = (nowMs - this.polledMs) / 1_000;
    const figures = new Map<number, Figures>();
    for (const { seat, metrics } of members) {
      const earlier = before.get(seat!.server) ?? [];
      if (earlier.length > 0 && metrics.length > 0)
        figures.set(seat!.server, figuresBetween(earlier, metrics, seconds));
    }
    this.polledMs = nowMs;
    this.seen = members;
    this.seenAtMs = startedAtMs;
    this.past = [...this.past, { timeMs: clock.timeOfDayMs(), figures }].slice(-CLUSTER_POLLS_KEPT);
    this.forget(seats);
  }

  private async pollSelf(seat: KvSeat): Promise<ObservedMember> {
    const { monitor } = this.parts;
    const metrics = await monitor.metrics();
    const report = {
      up: true,
      address: seat.address,
      ...(await monitor.status()),
      storage: monitor.storage,
      resources: await resourcesFrom((args) => monitor.askForResources(args)),
      metrics,
    } as const;
    return { seat, report, metrics, lines: monitor.lines };
  }

  private async pollPeer(seat: KvSeat): Promise<ObservedMember> {
    const { address } = seat;
    const link = this.linkTo(address);
    const client = new KvV1Client(link);
    const limits = () => distantTimeout(link, CLUSTER_POLL_TIMEOUT_MS);
    try {
      const status = await client.status(limits());
      // A member that has reported its status is up, even if one of the next four calls fails.
      const storage = client.storage(limits()).catch(() => undefined);
      const resources = resourcesFrom((args) => client.resources(args, limits())).catch(() => undefined);
      const metrics = client.metrics(limits()).then((res) => res.metrics, noneOf<KvMetric>);
      const lines = client.journal(limits()).then((res) => res.lines, noneOf<KvLine>);
      const report = {
        up: true,
        address,
        ...status,
        storage: (await storage)?.storage,
        resources: await resources,
        metrics: await metrics,
      } as const;
      return { seat, report, metrics: await metrics, lines: await lines };
    } catch (cause) {
      const { reason } = failureOfError(cause);
      const error = new KvUnavailableError(`${address}: ${reason}`, [{ server: address, reason }], undefined);
      const earlier = this.seen.find((member) => member.seat?.server === seat.server);
      // After a gap in the polls, the member may have stopped at any time.
      const recent = this.isCurrent ? earlier : undefined;
      const downSinceMs = recent?.report.up ? this.parts.clock.timeOfDayMs() : recent?.downSinceMs;
      const lines = earlier?.lines ?? [];
      return { seat, report: { up: false, address, reason, error }, metrics: [], lines, downSinceMs };
    }
  }

  private linkTo(address: string): Link {
    const known = this.links.get(address);
    if (known !== undefined) return known;
    const link = this.parts.monitor.network.link(address, { onConnect() {}, onDisconnect() {} });
    this.links.set(address, link);
    return link;
  }

  /** Drops servers that are no longer members. */
  private forget(seats: readonly KvSeat[]): void {
    for (const [address, link] of this.links) {
      if (seats.some((seat) => seat.address === address)) continue;
      link.close();
      this.links.delete(address);
    }
  }
}

/** Asks a server for its resources. Finding the holders visits every connection, so that is done only for a warning. */
async function resourcesFrom(
  ask: (args: KvResourcesArgs) => Promise<KvResourcesRes>,
): Promise<readonly KvResource[]> {
  const { resources } = await ask({ withHolders: false });
  return resources.some(needsAttention) ? (await ask({ withHolders: true })).resources : resources;
}

function noneOf<T>(): readonly T[] {
  return [];
}
