import type { NetworkInterfaceInfo } from "node:os";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { broadcastAddresses } from "../../../src/oncrpc/udp/broadcast-addresses.ts";

function network(address: string, netmask: string, internal: boolean = false): NetworkInterfaceInfo {
  const family = address.includes(":") ? "IPv6" : "IPv4";
  return { address, netmask, family, internal, mac: "", cidr: null, scopeid: 0 } as NetworkInterfaceInfo;
}

test("each IPv4 network has one broadcast address, but not the loopback, nor a link between two machines", () => {
  const found = broadcastAddresses({
    lo: [network("127.0.0.1", "255.0.0.0", true)],
    eth0: [network("192.0.2.7", "255.255.255.0"), network("fe80::1", "ffff:ffff:ffff:ffff::")],
    eth1: [network("10.1.2.3", "255.0.0.0"), network("198.51.100.5", "255.255.255.252")],
    again: [network("192.0.2.8", "255.255.255.0")],
    link: [network("198.51.100.8", "255.255.255.254"), network("198.51.100.20", "255.255.255.255")],
  });
  assert.equal(found, ["192.0.2.255", "10.255.255.255", "198.51.100.7"]);
});

test.run();
