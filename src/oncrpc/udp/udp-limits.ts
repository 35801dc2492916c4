import { withDefaults } from "../../base/with-defaults.ts";
import { DEFAULT_DUPLICATE_CACHE_LIMITS, type DuplicateCacheLimits } from "./duplicate-cache.ts";
import { UDP_MESSAGE_MAX, UDP_MESSAGE_STOCK } from "./udp-socket.ts";

/** Resource limits for untrusted clients of one UDP socket. */
export interface UdpLimits {
  /** Bytes in the message of a call; larger ones are ignored. At most, and by default, 65,507. */
  readonly callLimitBytes: number;
  /**
   * Bytes in the message of a reply, at most 65,507; a result that needs more is answered SYSTEM_ERR.
   * Default: 8,800, which is what clients on libtirpc have room for. The sender of a datagram can claim to be
   * anybody, and a call has 40 bytes: a server in the open should not answer with much more than that.
   */
  readonly replyLimitBytes: number;
  /** The most calls that have begun and are not answered; further ones are dropped. Default: 1024. */
  readonly callsInFlightLimit: number;
  /** Bytes of replies that the system has not taken; beyond, replies are dropped. Default: 1 MiB. */
  readonly unsentLimitBytes: number;
  /** Bytes of datagrams that the system is asked to keep while the process is busy. Default: 1 MiB. */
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
   * socket, so that a reply comes from the address that was called. These sockets share the port (SO_REUSEADDR), so any
   * user who may bind the port can intercept calls. Default: `false` on a privileged port, and `true` on any other.
   */
  readonly oneSocket?: boolean;
  /**
   * Clients send a call again when its reply is late or lost. So that it is not carried out again, the
   * replies to the last calls are kept. A duplicate of a call that is in progress is dropped, and of one that
   * is done is answered with the same bytes; it is dropped where there is no reply to be had (a call without
   * one, or one larger than `bytesLimit`). Duplicates of procedure 0, which does nothing, are answered like
   * any other call. `false`: no call is remembered, for services all of whose procedures may as well be
   * carried out twice; they are then a little faster. Default: as `DuplicateCacheLimits` says.
   */
  readonly duplicateCache?: Partial<DuplicateCacheLimits> | false;
}

/** The options with all defaults filled in. */
export interface UdpSettings extends UdpLimits, Pick<UdpListenOptions, "oneSocket"> {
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
