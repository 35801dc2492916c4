/** Which releases can run a cluster's data, and how an operator keeps it that way (`--compatible-with`). */
import type { KvMetric } from "../gen/kv.ts";
import { BASE_LEVEL } from "./feature-level.ts";

/** The highest feature level of each release, oldest first. A patch release has the level of its minor release. */
const RELEASE_LEVELS: ReadonlyMap<string, number> = new Map([
  ["0.1.0", 1],
  ["0.2.0", 6],
  ["0.3.0", 9],
  ["0.4.0", 10],
  ["0.5.0", 12],
  ["1.0.0", 12],
  ["1.1.0", 15],
  ["1.2.0", 16],
  ["1.3.0", 16],
  ["1.4.0", 16],
  ["2.0.0", 16],
  ["2.1.0", 17],
]);

/** The lowest feature level of the releases that can read split records (store format 5). */
const SPLIT_RECORDS_LEVEL = 11;

/** A release with which a server stays compatible. */
export interface LevelHold {
  readonly release: string;
  readonly level: number;
}

/** The releases that `--compatible-with` accepts, because this release can write at their level. */
export const HOLDABLE_RELEASES: readonly string[] = [...RELEASE_LEVELS.keys()].filter(
  (release) => levelOfRelease(release) >= BASE_LEVEL,
);

/** Parses a version such as `1.2`, `1.2.0` or `v1.2.1`. Returns undefined unless it belongs to a holdable release. */
export function holdFor(version: string): LevelHold | undefined {
  const release = `${/^v?(\d+\.\d+)(\.\d+)?$/.exec(version.trim())?.[1]}.0`;
  return HOLDABLE_RELEASES.includes(release) ? { release, level: RELEASE_LEVELS.get(release)! } : undefined;
}

/** Returns the oldest release that can run such data, or undefined if that is newer than this program. */
export function oldestReleaseFor(level: number, hasSplitRecords: boolean = false): string | undefined {
  const neededLevel = Math.max(level, hasSplitRecords ? SPLIT_RECORDS_LEVEL : 1);
  return [...RELEASE_LEVELS].find(([, supported]) => supported >= neededLevel)?.[0];
}

/** Returns the level of a release, or infinity for one that is newer than this program. */
export function levelOfRelease(release: string): number {
  return RELEASE_LEVELS.get(release) ?? Number.POSITIVE_INFINITY;
}

/** What a server, a data directory or a backup needs from a release. */
export interface Compatibility {
  readonly featureLevel: number;
  /** Undefined if the data is from a release that is newer than this program. */
  readonly oldestRelease: string | undefined;
  /** The value of a server's `--compatible-with`. */
  readonly compatibleWith?: string | undefined;
}

export function compatibilityText({ featureLevel, oldestRelease }: Compatibility): string {
  const releases = oldestRelease === undefined ? "only a newer release" : `release ${oldestRelease} or later`;
  return `feature level is ${featureLevel}, and ${releases} can run this data`;
}

/** Reads a server's compatibility from the response to KV_METRICS. Gateways report none. */
export function compatibilityIn(metrics: readonly KvMetric[]): Compatibility | undefined {
  const sample = (name: string): KvMetric | undefined => metrics.find((metric) => metric.name === name);
  const releaseIn = (name: string): string | undefined =>
    /^release="(.+)"$/.exec(sample(name)?.labels ?? "")?.[1];
  const featureLevel = sample("sundial_feature_level")?.value;
  if (featureLevel === undefined) return undefined;
  return {
    featureLevel,
    oldestRelease: releaseIn("sundial_oldest_release_info"),
    compatibleWith: releaseIn("sundial_compatible_with_info"),
  };
}
