import type { RpcbStat, RpcbStatByvers } from "../gen/rpcbind.ts";
import { RPCBVERS_2_STAT, RPCBVERS_3_STAT, RPCBVERS_4_STAT } from "../gen/rpcbind.ts";
import { listOf } from "./linked-list.ts";

/** The number of address lookups for one program. */
export interface LookupCount {
  readonly prog: number;
  readonly vers: number;
  readonly netid: string;
  readonly success: number;
  readonly failure: number;
}

/** The number of requests to forward a call to one program. */
export interface PassedCallCount extends LookupCount {
  readonly proc: number;
  /** The number of these requests that used RPCBPROC_INDIRECT. */
  readonly indirect: number;
}

/** The request counts of one protocol version since rpcbind started. */
export interface VersionStatistics {
  /** Calls, by procedure number. */
  readonly calls: readonly number[];
  /** Registrations that succeeded. */
  readonly set: number;
  /** Removals that succeeded. */
  readonly unset: number;
  readonly lookups: readonly LookupCount[];
  readonly passedCalls: readonly PassedCallCount[];
}

/** The result of RPCBPROC_GETSTAT, by protocol version. */
export interface RpcbindStatistics {
  readonly 2: VersionStatistics;
  readonly 3: VersionStatistics;
  readonly 4: VersionStatistics;
}

export function statisticsOf(byVersion: RpcbStatByvers): RpcbindStatistics {
  return {
    2: versionStatisticsOf(byVersion[RPCBVERS_2_STAT]!),
    3: versionStatisticsOf(byVersion[RPCBVERS_3_STAT]!),
    4: versionStatisticsOf(byVersion[RPCBVERS_4_STAT]!),
  };
}

function versionStatisticsOf({ info, setinfo, unsetinfo, addrinfo, rmtinfo }: RpcbStat): VersionStatistics {
  return {
    calls: info,
    set: setinfo,
    unset: unsetinfo,
    lookups: listOf(
      addrinfo,
      ({ next: _, ...count }) => count,
      ({ next }) => next,
    ),
    passedCalls: listOf(
      rmtinfo,
      ({ next: _, ...count }) => count,
      ({ next }) => next,
    ),
  };
}
