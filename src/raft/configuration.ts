import { invariant } from "./invariant.ts";
import type { LogIndex, ServerId } from "./types.ts";

/** The members of the cluster (dissertation §4.1). */
export interface Configuration {
  /** The members that count towards the quorum, in elections and for commits. */
  readonly voters: readonly ServerId[];
  /** Learners receive the committed entries, but count for no majority (dissertation §4.2.1). */
  readonly learners: readonly ServerId[];
}

/** The content of a configuration entry. */
export interface ConfigurationEntry {
  /** The entry's log index, or 0 for the initial configuration, which has no entry. */
  readonly index: LogIndex;
  readonly data: Uint8Array;
}

export interface PlacedConfiguration extends Configuration, ConfigurationEntry {}

export type ReadConfiguration = (data: Uint8Array) => Configuration;

/**
 * The configurations that the log holds. The latest one is in force as soon as it is in the log, committed or
 * not, and goes out of force when its entry is truncated (dissertation §4.1).
 *
 * The base configuration always exists and is committed. If this server learned it from others, it may be
 * newer than the log; older configurations in the log are then ignored.
 */
export class ConfigurationLog {
  private readonly read: ReadConfiguration;
  /** The configurations in log order, starting with the committed base configuration. */
  private placed: PlacedConfiguration[];

  /** @param entries  the base configuration, followed by the later configurations in the log */
  constructor(read: ReadConfiguration, entries: readonly ConfigurationEntry[]) {
    this.read = read;
    invariant(entries.length > 0, "there is no configuration");
    this.placed = entries.map((entry) => this.place(entry));
    invariant(
      entries.every((entry, i) => i === 0 || entry.index > entries[i - 1]!.index),
      "configurations are not in the order of the log",
    );
  }

  get current(): PlacedConfiguration {
    return this.placed[this.placed.length - 1]!;
  }

  /** The latest configuration that is committed at `commitIndex`. */
  committed(commitIndex: LogIndex): PlacedConfiguration {
    let at = this.placed.length - 1;
    while (at > 0 && this.placed[at]!.index > commitIndex) at -= 1;
    return this.placed[at]!;
  }

  /** Records a configuration entry appended to the log, and drops superseded committed ones. */
  append(entry: ConfigurationEntry, commitIndex: LogIndex): void {
    if (entry.index <= this.placed[0]!.index) return;
    this.placed.splice(0, this.placed.indexOf(this.committed(commitIndex)));
    this.placed.push(this.place(entry));
  }

  /** Drops the configurations at or after `index`, because the log was truncated there. */
  truncateFrom(index: LogIndex): void {
    while (this.placed.length > 1 && this.current.index >= index) this.placed.pop();
  }

  /** Resets to the snapshot's configuration `base` after the log was discarded, unless the current base is newer. */
  restart(base: ConfigurationEntry): void {
    const before = this.placed[0]!;
    this.placed = [base.index > before.index ? this.place(base) : before];
  }

  private place({ index, data }: ConfigurationEntry): PlacedConfiguration {
    const { voters, learners } = this.read(data);
    const all = [...voters, ...learners];
    invariant(voters.length > 0, `the configuration of entry ${index} has no voter`);
    invariant(new Set(all).size === all.length, `the configuration of entry ${index} names a server twice`);
    return { index, data, voters, learners };
  }
}

/**
 * Two configurations may follow each other when any majority of one has a server in common with any majority
 * of the other; this holds when their voters differ by one (dissertation §4.1).
 */
export function areAdjacent(a: Configuration, b: Configuration): boolean {
  const gone = a.voters.filter((voter) => !b.voters.includes(voter));
  const added = b.voters.filter((voter) => !a.voters.includes(voter));
  return gone.length + added.length <= 1;
}
