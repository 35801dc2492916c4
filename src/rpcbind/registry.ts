import type { BoundProgram, VersionRange } from "../oncrpc/index.ts";
import { mayTakeBack, type Owner } from "./owner.ts";
import { isPlausible } from "./plausible.ts";

/** One program and version on one transport. */
export interface Entry extends BoundProgram {
  readonly address: string;
  readonly owner: Owner;
}

/** No machine has more programs than this. A caller that registers more wants to fill the memory. */
const DEFAULT_ENTRIES_LIMIT = 4096;

/** Which programs are registered (RFC 1833 §2.2.1), in the order in which they came. */
export class Registry {
  private readonly entriesLimit: number;
  private entries: Entry[] = [];

  constructor(entriesLimit: number = DEFAULT_ENTRIES_LIMIT) {
    this.entriesLimit = entriesLimit;
  }

  /** All entries, oldest first. */
  list(): readonly Entry[] {
    return this.entries;
  }

  /**
   * Adds an entry.
   * @returns true: it is there now, or was already; false: the program is registered at another address, or
   *   the table is full, or the entry makes no sense
   */
  set(entry: Entry): boolean {
    const present = this.findExact(entry);
    if (present !== undefined) {
      if (present.address !== entry.address) return false;
      // A restarted server takes over the entry, so that its predecessor no longer recognizes it as its own.
      if (present.owner.name === entry.owner.name && present.owner.isProven === entry.owner.isProven)
        this.entries[this.entries.indexOf(present)] = entry;
      return true;
    }
    if (this.entries.length >= this.entriesLimit || !isPlausible(entry)) return false;
    this.entries.push(entry);
    return true;
  }

  /**
   * Removes the entries of a program and version: that on one transport, or on all when `netid` is undefined.
   * @returns false: one of them is not the caller's, and all stay. That there are none is no failure, as with
   *   rpcbind
   */
  unset(
    program: Omit<BoundProgram, "netid"> & { readonly netid: string | undefined },
    caller: Owner,
  ): boolean {
    const { prog, vers, netid } = program;
    const isMeant = (entry: Entry): boolean =>
      entry.prog === prog && entry.vers === vers && (netid === undefined || entry.netid === netid);
    if (this.entries.some((entry) => isMeant(entry) && !mayTakeBack(caller, entry.owner))) return false;
    this.entries = this.entries.filter((entry) => !isMeant(entry));
    return true;
  }

  /** The entry of a program on a transport, in exactly this version. */
  findExact({ prog, vers, netid }: BoundProgram): Entry | undefined {
    return this.entries.find((entry) => entry.prog === prog && entry.vers === vers && entry.netid === netid);
  }

  /**
   * The same, or else the entry of some other version: calling that tells the caller which versions there are
   * (RFC 1833 §2.2.1, RPCBPROC_GETADDR).
   */
  find(program: BoundProgram): Entry | undefined {
    return this.findExact(program) ?? this.onTransport(program).at(-1);
  }

  /** The versions of a program on a transport; undefined when there is none. */
  versions(program: Pick<BoundProgram, "prog" | "netid">): VersionRange | undefined {
    const versions = this.onTransport(program).map((entry) => entry.vers);
    if (versions.length === 0) return undefined;
    return { low: Math.min(...versions), high: Math.max(...versions) };
  }

  private onTransport({ prog, netid }: Pick<BoundProgram, "prog" | "netid">): Entry[] {
    return this.entries.filter((entry) => entry.prog === prog && entry.netid === netid);
  }
}
