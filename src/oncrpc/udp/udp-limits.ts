import type { OptionNames } from "../../base/options.ts";
import { withDefaults } from "../../base/with-defaults.ts";
import {
  DEFAULT_DUPLICATE_CACHE_LIMITS,
  DUPLICATE_CACHE_NAMES,
  type DuplicateCacheLimits,
} from "./duplicate-cache.ts";
import { UDP_MESSAGE_MAX, UDP_MESSAGE_STOCK } from "./udp-socket.ts";

/** Resource limits for untrusted clients of one UDP socket. */
export interface UdpLimits {
  /** The maximum size of a call. Larger calls are ignored. The default is the largest possible value, 65,507. */
  readonly callLimitBytes: number;
  /**
   * The maximum size of a reply, up to 65,507 bytes. A larger result becomes SYSTEM_ERR. The default of 8,800 is
   * the buffer size of libtirpc clients. Source addresses can be forged, so the replies of a public server should
   * not be much larger than a minimal call of 40 bytes.
   */
  readonly replyLimitBytes: number;
  /** The maximum number of calls in progress. Further calls are dropped. Default: 1024. */
  readonly callsInFlightLimit: number;
  /** The maximum bytes of replies queued for the operating system. Further replies are dropped. Default: 1 MiB. */
  readonly unsentLimitBytes: number;
  /** The requested size of the socket's receive buffer. Default: 1 MiB. */
  readonly receiveBufferBytes: number;
}

export const DEFAULT_UDP_LIMITS: UdpLimits = {
  callLimitBytes: UDP_MESSAGE_MAX,
  replyLimitBytes: UDP_MESSAGE_STOCK,
  callsInFlightLimit: 1024,
  unsentLimitBytes: 1024 * 1024,
  receiveBufferBytes: 1024 * 1024,
};

export interface UdpListenOptions extends Partial<UdpLimits> {
  /**
   * Whether to use a single socket on 0.0.0.0 or `::`. With `false`, each address of the machine gets an additional
   * socket, so that a reply comes from the address that was called. That is safe, and is the default, on Linux
   * and on a privileged port. Elsewhere it lets any user of the machine intercept calls.
   */
  readonly oneSocket?: boolean | undefined;
  /**
   * In a `node:cluster` worker, whether this worker wants the port for itself. By default, workers that listen on the
   * same address share its port, also with port 0: one worker serves all calls, and another takes over when it stops.
   * Default: false.
   */
  readonly exclusive?: boolean | undefined;
  /**
   * Limits for the duplicate request cache, which prevents a retransmitted call from running twice. A duplicate of
   * a finished call gets the cached reply. A duplicate is dropped if the call is still in progress, was one-way,
   * or had a reply larger than `bytesLimit`. After its reply, a call with an xid below 65,536 runs again.
   * Procedure 0 is never cached. `false` disables the cache, which is
   * slightly faster, and safe if all procedures are idempotent. For the defaults, see `DuplicateCacheLimits`.
   */
  readonly duplicateCache?: Partial<DuplicateCacheLimits> | false | undefined;
}

export const UDP_LISTEN_NAMES: OptionNames<UdpListenOptions> = {
  callLimitBytes: "value",
  replyLimitBytes: "value",
  callsInFlightLimit: "value",
  unsentLimitBytes: "value",
  receiveBufferBytes: "value",
  oneSocket: "flag",
  exclusive: "flag",
  duplicateCache: DUPLICATE_CACHE_NAMES,
};

/** The options with all defaults filled in. */
export interface UdpSettings extends UdpLimits, Pick<UdpListenOptions, "oneSocket" | "exclusive"> {
  readonly duplicateCache: DuplicateCacheLimits | undefined;
}

export function udpSettings({ duplicateCache, ...limits }: UdpListenOptions): UdpSettings {
  const all = withDefaults(DEFAULT_UDP_LIMITS, limits);
  return {
    ...all,
    replyLimitBytes: Math.min(all.replyLimitBytes, UDP_MESSAGE_MAX),
    duplicateCache:
      duplicateCache === false ? undefined : withDefaults(DEFAULT_DUPLICATE_CACHE_LIMITS, duplicateCache),
  };
}
