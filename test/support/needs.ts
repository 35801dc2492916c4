import { networkInterfaces } from "node:os";
import { test } from "uvu";

/**
 * A test that needs something of the machine: skipped, with the reason on stdout, where the machine lacks it. With
 * `CI=true` it fails instead, since there nobody reads what was skipped.
 *
 * @param lack  why it cannot run here; undefined: it can
 */
export function testThatNeeds(
  lack: string | undefined,
  name: string,
  body: () => Promise<void> | void,
): void {
  if (lack === undefined) test(name, body);
  else if (process.env["CI"] === "true") {
    test(name, () => {
      throw new Error(lack);
    });
  } else {
    console.log(`not run: ${name}: ${lack}`);
    test.skip(name);
  }
}

/** What `testThatNeeds` is told when Debian packages are missing; undefined: all is there. */
export function lackOf(missingPackages: readonly string[]): string | undefined {
  if (missingPackages.length === 0) return undefined;
  return `a program is missing: apt install ${missingPackages.join(" ")}`;
}

/** The same for a machine without IPv6. */
export function lackOfIpv6(): string | undefined {
  const addresses = Object.values(networkInterfaces()).flatMap((list) => list ?? []);
  return addresses.some(({ address }) => address === "::1") ? undefined : "the machine has no ::1";
}

/** The same for a test that uses /proc, /dev/full or another feature that only Linux has. */
export function lackOfLinux(): string | undefined {
  return process.platform === "linux" ? undefined : "the machine does not run Linux";
}

/** The same for a test that binds 127.0.0.2. Only Linux treats the loopback interface's whole subnet as local. */
export function lackOfLoopbackSubnet(): string | undefined {
  const addresses = Object.values(networkInterfaces()).flatMap((list) => list ?? []);
  const hasSubnet = process.platform === "linux" && addresses.some(({ cidr }) => cidr === "127.0.0.1/8");
  return hasSubnet ? undefined : "the machine has no 127.0.0.2";
}
