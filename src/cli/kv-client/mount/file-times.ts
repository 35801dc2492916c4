import { LruCache } from "../../../base/lru-cache.ts";
import type { Keys, PathVersion } from "./keys.ts";

/**
 * The base of substitute times. If the time of revision N is unknown, it is shown as N microseconds after the start of
 * 2000. The revisions of a restored cluster are already timestamps, and are used unchanged.
 */
const EPOCH_US = Date.UTC(2000, 0) * 1000;
const NS_PER_MS = 1_000_000;
const CACHED_REVISIONS = 20_000;

/** The modification times of files and directories, in nanoseconds since 1970. */
export class FileTimes {
  private readonly keys: Keys;
  private readonly hasTimes: boolean;
  /** The times of files, by the revision that wrote them. */
  private readonly files = new LruCache<number, bigint>(CACHED_REVISIONS);
  /** The times of directories, by the revision at which they are read. */
  private readonly directories = new LruCache<number, bigint>(CACHED_REVISIONS);
  /** The highest revision at which a directory was read, and the time of the last change up to it. */
  private newest: { readonly revision: number; readonly time: Date | undefined } = {
    revision: 0,
    time: undefined,
  };

  /** @param hasTimes  false for a gateway, which knows no times */
  constructor(keys: Keys, hasTimes: boolean) {
    this.keys = keys;
    this.hasTimes = hasTimes;
  }

  /** Reads the times of many files at once, so that `ofFile` needs no further request for them. */
  async load(versions: readonly PathVersion[]): Promise<void> {
    const missing = versions.filter(({ modRevision }) => this.files.get(modRevision) === undefined);
    const times = this.hasTimes && missing.length > 0 ? await this.keys.timesOf(missing) : [];
    for (const [at, { modRevision }] of missing.entries())
      this.files.set(modRevision, nanosecondsOf(modRevision, times[at]));
  }

  async ofFile(version: PathVersion): Promise<bigint> {
    await this.load([version]);
    return this.files.get(version.modRevision) ?? nanosecondsOf(version.modRevision, undefined);
  }

  /** Returns the time of the store's last change up to `revision`, among the keys that the user may read. */
  async ofDirectory(revision: number): Promise<bigint> {
    let timeNs = this.directories.get(revision);
    if (timeNs === undefined) {
      timeNs = nanosecondsOf(
        revision,
        this.hasTimes && revision > 0 ? await this.lastChange(revision) : undefined,
      );
      this.directories.set(revision, timeNs);
    }
    return timeNs;
  }

  private async lastChange(revision: number): Promise<Date | undefined> {
    const known = this.newest;
    if (revision <= known.revision) return this.keys.timeOfLastChange(0, revision);
    const time = (await this.keys.timeOfLastChange(known.revision, revision)) ?? known.time;
    if (revision > this.newest.revision) this.newest = { revision, time };
    return time;
  }
}

/** NFS clients detect a change by a new time, so the revision fills the digits below a millisecond. */
function nanosecondsOf(revision: number, time: Date | undefined): bigint {
  if (time === undefined) return BigInt(revision < EPOCH_US ? EPOCH_US + revision : revision) * 1000n;
  return BigInt(time.getTime()) * BigInt(NS_PER_MS) + BigInt(revision % NS_PER_MS);
}
