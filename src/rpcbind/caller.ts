import { isIPv6 } from "node:net";
import { type AuthRequest, type CallContext, parseAddress } from "../oncrpc/index.ts";
import { isLoopback } from "./merged-address.ts";

/** Where a call comes from. */
export interface Caller {
  /** The transport on which the call arrived. Lookups return addresses for this transport (RFC 1833 §2.2.1). */
  readonly netid: string;
  /** Address and port; undefined over a Unix-domain socket, which has none. */
  readonly address: { readonly host: string; readonly port: number } | undefined;
  /** The call comes from this machine. */
  readonly isLocal: boolean;
  /**
   * Whether the call arrived over a connection. If so, its source address is genuine, whereas a datagram's can be
   * forged.
   */
  readonly isConnected: boolean;
}

export function callerOf({ transport, peer }: Pick<CallContext | AuthRequest, "transport" | "peer">): Caller {
  if (transport === "unix") return { netid: "local", address: undefined, isLocal: true, isConnected: true };
  const address = parseAddress(peer);
  const protocol = transport === "udp" ? "udp" : "tcp";
  return {
    netid: isIPv6(address.host) ? `${protocol}6` : protocol,
    address,
    isLocal: isLoopback(address.host),
    isConnected: protocol === "tcp",
  };
}
