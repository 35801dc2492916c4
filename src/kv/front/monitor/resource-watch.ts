import type { KvResource, KvResourceHolder } from "../../gen/kv.ts";
import type { Clock } from "../../platform/ports.ts";
import { fitting } from "../../protocol/refusal.ts";
import {
  type Gauges,
  isNearLimit,
  RESOURCE_NAMES,
  RESOURCES,
  type ResourceName,
  type ResourceUse,
} from "../../protocol/resources.ts";
import { REFUSING_AFTER_MS, REFUSING_ENDS_MS, REFUSING_ENDS_NEAR_LIMIT_MS } from "../policy.ts";

export type ResourceReading = KvResource &
  Pick<ResourceUse, "limitSource"> & { readonly refusals: number | undefined };

/** A series of refusals at one limit, with the times of the first and the last check that saw any. */
interface Episode {
  readonly firstMs: number;
  readonly lastMs: number;
}

const CHECKED = RESOURCE_NAMES.filter((name) => !RESOURCES[name].isSlowToRead);

/** Reads a server's gauges, and decides at which limits the server keeps refusing work. */
export class ResourceWatch {
  private readonly clock: Pick<Clock, "nowMs">;
  private readonly onChange: (resource: ResourceReading) => void;
  private readonly gauges: Gauges = {};
  private readonly seenRefusals = new Map<ResourceName, number>();
  private readonly episodes = new Map<ResourceName, Episode>();

  /** @param onChange  called when a resource's `refusing` changes */
  constructor(clock: Pick<Clock, "nowMs">, onChange: (resource: ResourceReading) => void) {
    this.clock = clock;
    this.onChange = onChange;
  }

  add(gauges: Gauges | undefined): void {
    Object.assign(this.gauges, gauges);
  }

  get isAnyRefusing(): boolean {
    return [...this.episodes.values()].some(isLasting);
  }

  /** Returns the resources that this server has, in the order of the table. */
  read(withHolders: boolean): ResourceReading[] {
    return RESOURCE_NAMES.flatMap((name) => {
      const use = this.gauges[name]?.();
      return use === undefined ? [] : [this.readingOf(name, use, withHolders)];
    });
  }

  /** Looks for new refusals. Call it every `RESOURCE_CHECK_MS`. */
  check(): void {
    for (const name of CHECKED) {
      const use = this.gauges[name]?.();
      if (!use?.refusals) continue;
      const wasRefusing = isLasting(this.episodes.get(name));
      this.updateEpisode(name, use);
      if (isLasting(this.episodes.get(name)) !== wasRefusing) this.onChange(this.readingOf(name, use, true));
    }
  }

  private updateEpisode(name: ResourceName, use: ResourceUse): void {
    const { refusals = 0 } = use;
    const nowMs = this.clock.nowMs();
    const episode = this.episodes.get(name);
    if (refusals > (this.seenRefusals.get(name) ?? 0)) {
      this.episodes.set(name, { firstMs: episode?.firstMs ?? nowMs, lastMs: nowMs });
    } else if (episode !== undefined) {
      const isNear = isNearLimit(this.readingOf(name, use, false));
      const quietMs = nowMs - episode.lastMs;
      if (quietMs >= (isNear ? REFUSING_ENDS_NEAR_LIMIT_MS : REFUSING_ENDS_MS)) this.episodes.delete(name);
    }
    this.seenRefusals.set(name, refusals);
  }

  private readingOf(name: ResourceName, use: ResourceUse, withHolder: boolean): ResourceReading {
    const { used, limit = Number.POSITIVE_INFINITY, limitSource, refusals } = use;
    return {
      name,
      used: unsigned(used),
      limit: limit < Number.MAX_SAFE_INTEGER ? unsigned(limit) : null,
      refusing: isLasting(this.episodes.get(name)),
      holder: withHolder ? largestHolder(use) : null,
      limitSource,
      refusals,
    };
  }
}

function isLasting(episode: Episode | undefined): boolean {
  return episode !== undefined && episode.lastMs - episode.firstMs >= REFUSING_AFTER_MS;
}

function largestHolder({ holders }: ResourceUse): KvResourceHolder | null {
  const totals = new Map<string, number>();
  let largest = { name: "", used: 0 };
  for (const [name, held] of holders?.() ?? []) {
    const used = (totals.get(name) ?? 0) + held;
    totals.set(name, used);
    if (used > largest.used) largest = { name, used };
  }
  return largest.used === 0 ? null : { name: fitting(largest.name), used: unsigned(largest.used) };
}

/** Rounds an estimate, or a share of another limit, to a number that XDR can encode. */
function unsigned(value: number): number {
  return Math.max(0, Math.round(value));
}
