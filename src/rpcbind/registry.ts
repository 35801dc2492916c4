import {
  type BoundProgram,
  parseUniversalAddress,
  RpcAddressError,
  type VersionRange,
} from "../oncrpc/index.ts";
import { addressMismatch, transportOf } from "../oncrpc/rpcbind/netid.ts";
import { mayUnregister, type Owner } from "./owner.ts";

/** Matches a valid netid: up to 16 printable ASCII characters without spaces. The longest in use have nine. */
const NETID = /^[\x21-\x7e]{1,16}$/;
const ADDRESS = /^[\x21-\x7e]+$/;
/** Matches a valid socket path. It may have spaces and non-ASCII text, but no control characters or line breaks. */
const PATH = /^\/[^\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}]*$/u;
/** The maximum length of a registered address, which is that of a Unix-domain socket's path (unix(7)). */
const ADDRESS_BYTES_MAX = 107;

/** The registration of one program version on one transport. */
export interface Entry extends BoundProgram {
  readonly address: string;
  readonly owner: Owner;
}

/** The maximum number of registrations. It exceeds any real need, and prevents a caller from exhausting memory. */
const DEFAULT_ENTRIES_LIMIT = 4096;

/** The table of registered programs (RFC 1833 §2.2.1), in order of registration. */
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
   * @returns true if it was added or already exists, or false if the program is registered at another address, the
   *   table is full, or the entry is invalid
   */
  set(entry: Entry): boolean {
    const present = this.findExact(entry);
    if (present !== undefined) {
      if (present.address !== entry.address) return false;
      // Store the new object in place of the identical entry, so that after a restart, the old server's cleanup does
      // not unregister the new server.
      if (present.owner.name === entry.owner.name && present.owner.isProven === entry.owner.isProven)
        this.entries[this.entries.indexOf(present)] = entry;
      return true;
    }
    if (this.entries.length >= this.entriesLimit || !isPlausible(entry)) return false;
    this.entries.push(entry);
    return true;
  }

  /**
   * Removes the entries of a program version on one transport, or on all transports if `netid` is undefined.
   * @returns false if the caller may not remove one of them, in which case all remain. As in the standard rpcbind,
   *   finding no entry is a success
   */
  unset(
    program: Omit<BoundProgram, "netid"> & { readonly netid: string | undefined },
    caller: Owner,
  ): boolean {
    const { prog, vers, netid } = program;
    const matches = (entry: Entry): boolean =>
      entry.prog === prog && entry.vers === vers && (netid === undefined || entry.netid === netid);
    if (this.entries.some((entry) => matches(entry) && !mayUnregister(caller, entry.owner))) return false;
    this.entries = this.entries.filter((entry) => !matches(entry));
    return true;
  }

  /** The entry of a program on a transport, in exactly this version. */
  findExact({ prog, vers, netid }: BoundProgram): Entry | undefined {
    return this.entries.find((entry) => entry.prog === prog && entry.vers === vers && entry.netid === netid);
  }

  /**
   * Like `findExact`, but falls back to another version of the program. A call to that address then returns the
   * supported versions (RFC 1833 §2.2.1, RPCBPROC_GETADDR).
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

/**
 * Whether a registration's address is well formed for its transport. Unknown transports accept any printable address.
 * This is checked because other clients will print the registered addresses and connect to them.
 */
function isPlausible({ netid, address }: BoundProgram & { readonly address: string }): boolean {
  if (!NETID.test(netid) || Buffer.byteLength(address) > ADDRESS_BYTES_MAX) return false;
  if (!ADDRESS.test(address) && !PATH.test(address)) return false;
  if (transportOf(netid) === undefined) return true;
  try {
    return addressMismatch(netid, parseUniversalAddress(address)) === undefined;
  } catch (error) {
    if (error instanceof RpcAddressError) return false;
    throw error;
  }
}
