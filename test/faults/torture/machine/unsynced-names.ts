import { existsSync, linkSync, lstatSync, readFileSync, renameSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";

/** A line of what power.c notes: something was done to a name of a directory, or the directory was synced. */
interface Line {
  readonly sequence: bigint;
  readonly what: string;
  readonly inode: string;
  /** From the data directory on. */
  readonly name: string;
  /** Of what was moved. */
  readonly to: string;
}

/** The names in a data directory, and the files that they lead to, as power.c has noted them. */
export class UnsyncedNames {
  private readonly dataDir: string;
  /** Where power.c keeps files whose names are gone. */
  private readonly kept: string;
  /** Oldest first. */
  private readonly changes: readonly Line[];

  constructor(dataDir: string, kept: string, notes: string) {
    this.dataDir = dataDir;
    this.kept = kept;
    const lines = existsSync(notes) ? readFileSync(notes, "utf8").trimEnd().split("\n").map(parse) : [];
    const synced = new Map(
      lines.filter(({ what }) => what === "synced").map(({ name, sequence }) => [name, sequence]),
    );
    this.changes = lines.filter(
      ({ what, name, sequence }) => what !== "synced" && sequence > (synced.get(dirname(name)) ?? 0n),
    );
  }

  /** Takes back what was done since the last sync of the directory, but for what has arrived all the same. */
  lose(arrives: () => boolean): void {
    for (const change of this.changes.toReversed()) this.takeBack(change);
    for (const change of this.changes) if (arrives()) this.repeat(change);
  }

  private takeBack(change: Line): void {
    const { what, inode, name, to } = change;
    const path = join(this.dataDir, name);
    // A process that was killed may have noted what it did not do any more.
    if (what === "made" && inodeAt(path) === inode) {
      this.keep(path, inode);
      rmSync(path);
    } else if (what === "removed" && !existsSync(path)) {
      linkSync(this.lostBy(change), path);
    } else if (what === "moved" && inodeAt(path) === undefined) {
      const target = join(this.dataDir, to);
      this.keep(target, inode);
      renameSync(target, path);
      if (existsSync(this.lostBy(change))) linkSync(this.lostBy(change), target);
    }
  }

  private repeat({ what, inode, name, to }: Line): void {
    if (what !== "made") rmSync(join(this.dataDir, name), { force: true });
    if (what === "removed") return;
    const path = join(this.dataDir, what === "moved" ? to : name);
    rmSync(path, { force: true });
    linkSync(this.copyOf(inode), path);
  }

  /** The file that lost its name by a change, where there was one. */
  private lostBy({ name, sequence }: Line): string {
    const directory = dirname(join(this.dataDir, name));
    return join(this.kept, `${inodeAt(directory)}-${sequence}`);
  }

  /** Gives a file one name more, which it does not lose. */
  private keep(path: string, inode: string): void {
    if (!existsSync(this.copyOf(inode))) linkSync(path, this.copyOf(inode));
  }

  private copyOf(inode: string): string {
    return join(this.kept, `inode-${inode}`);
  }
}

function parse(line: string): Line {
  const [sequence = "", what = "", inode = "", name = "", to = ""] = line.split(" ");
  return { sequence: BigInt(sequence), what, inode, name, to };
}

function inodeAt(path: string): string | undefined {
  return lstatSync(path, { bigint: true, throwIfNoEntry: false })?.ino.toString();
}
