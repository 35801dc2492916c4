import { BlockList, isIP, SocketAddress } from "node:net";
import { InvalidArgumentError } from "commander";
import { isLoopbackHost } from "../../base/loopback-host.ts";

/** The shortest prefix of an IPv4 network that lies within 127.0.0.0/8. */
const LOOPBACK_BITS = 8;

/** The addresses and networks of `--allow`. */
export class Networks {
  private readonly list = new BlockList();
  private readonly remoteAddresses = new Set<string>();
  private hasRemoteNetwork = false;

  /** Whether more than one address of another machine is listed. */
  get hasSeveralMachines(): boolean {
    return this.hasRemoteNetwork || this.remoteAddresses.size > 1;
  }

  has(address: string): boolean {
    return this.list.check(address, familyOf(address));
  }

  add(text: string): this {
    const [, address = "", prefix] = /^([^/]*)(?:\/(\d+))?$/.exec(text) ?? [];
    const family = familyOf(address);
    const allBits = family === "ipv6" ? 128 : 32;
    const bits = Number(prefix ?? allBits);
    if (isIP(address) === 0 || bits > allBits)
      throw new InvalidArgumentError(
        "It must be an IP address or a network, such as 10.0.0.7 or 10.0.0.0/24.",
      );
    this.list.addSubnet(address, bits, family);
    if (isLoopbackHost(address) && bits >= (family === "ipv6" ? allBits : LOOPBACK_BITS)) return this;
    if (bits < allBits) this.hasRemoteNetwork = true;
    else this.remoteAddresses.add(new SocketAddress({ address, family }).address);
    return this;
  }
}

function familyOf(address: string): "ipv4" | "ipv6" {
  return address.includes(":") ? "ipv6" : "ipv4";
}
