import {
  RPCBSTAT_HIGHPROC,
  type RpcbStat,
  type RpcbStatByvers,
  type RpcbsAddrlist,
  type RpcbsRmtcalllist,
} from "../oncrpc/gen/rpcbind.ts";
import type { BoundProgram, LookupCount, PassedCallCount } from "../oncrpc/index.ts";
import { linked } from "../oncrpc/rpcbind/linked-list.ts";
import type { RpcbindVersion } from "../oncrpc/rpcbind/version-fallback.ts";

/**
 * The maximum number of per-program rows, because untrusted callers choose the program numbers. Calls about further
 * programs count only towards the totals.
 */
const ROWS_LIMIT = 256;
const INT32_MAX = 0x7fff_ffff;
const VERSIONS: readonly RpcbindVersion[] = [2, 3, 4];

type Counters<Count> = { -readonly [Field in keyof Count]: Count[Field] };

/** The call counters for one version of the rpcbind protocol. */
class VersionCounts {
  private readonly calls = new Array<number>(RPCBSTAT_HIGHPROC).fill(0);
  private set = 0;
  private unset = 0;
  /** The lookup counters for each program, newest first as in the standard rpcbind. */
  private readonly lookups: Counters<LookupCount>[] = [];
  private readonly passedCalls: Counters<PassedCallCount>[] = [];

  called(proc: number): void {
    const before = this.calls[proc];
    if (before !== undefined) this.calls[proc] = next(before);
  }

  registered(): void {
    this.set = next(this.set);
  }

  unregistered(): void {
    this.unset = next(this.unset);
  }

  lookedUp({ prog, vers, netid }: BoundProgram, isFound: boolean): void {
    const row = rowOf(this.lookups, (one) => one.prog === prog && one.vers === vers && one.netid === netid, {
      prog,
      vers,
      netid,
      success: 0,
      failure: 0,
    });
    if (row !== undefined) count(row, isFound);
  }

  forwarded({ prog, vers, netid }: BoundProgram, proc: number, isFound: boolean, isIndirect: boolean): void {
    const row = rowOf(
      this.passedCalls,
      (one) => one.prog === prog && one.vers === vers && one.netid === netid && one.proc === proc,
      { prog, vers, netid, proc, success: 0, failure: 0, indirect: 0 },
    );
    if (row === undefined) return;
    count(row, isFound);
    if (isIndirect) row.indirect = next(row.indirect);
  }

  toWire(): RpcbStat {
    return {
      info: [...this.calls],
      setinfo: this.set,
      unsetinfo: this.unset,
      addrinfo: linked(this.lookups, (row, link: RpcbsAddrlist | null) => ({ ...row, next: link })),
      rmtinfo: linked(this.passedCalls, (row, link: RpcbsRmtcalllist | null) => ({ ...row, next: link })),
    };
  }
}

/** The call statistics for each protocol version (RFC 1833 §2.2.2, RPCBPROC_GETSTAT). */
export class Statistics {
  private readonly byVersion = new Map(VERSIONS.map((version) => [version, new VersionCounts()]));

  of(version: RpcbindVersion): VersionCounts {
    return this.byVersion.get(version)!;
  }

  toWire(): RpcbStatByvers {
    return VERSIONS.map((version) => this.of(version).toWire());
  }
}

/**
 * Returns the matching row, or adds and returns `fresh`. Returns undefined if there is no match and the table is full.
 */
function rowOf<Row>(rows: Row[], matches: (row: Row) => boolean, fresh: Row): Row | undefined {
  const present = rows.find(matches);
  if (present !== undefined || rows.length >= ROWS_LIMIT) return present;
  rows.unshift(fresh);
  return fresh;
}

function count(row: { success: number; failure: number }, isFound: boolean): void {
  if (isFound) row.success = next(row.success);
  else row.failure = next(row.failure);
}

/** Increments a counter, stopping at the largest XDR `int`. */
function next(value: number): number {
  return Math.min(value + 1, INT32_MAX);
}
