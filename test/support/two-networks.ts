/**
 * Another machine, as far as the network goes: a second network namespace, with a cable to that of the test. To be used in namespaces
 * of the test's own only (`enterNamespaces`), from where nothing leads to any other network.
 */
import { execFileSync } from "node:child_process";
import { networkInterfaces } from "node:os";
import { eventually } from "./eventually.ts";

/** The test's own address on the cable, and that of the other machine. */
export const NEAR = "10.99.7.1";
export const FAR = "10.99.7.2";

/** Begins a command that is run on the other machine. */
export const ON_FAR: readonly string[] = ["ip", "netns", "exec", "far"];

/** Makes the other machine. */
export async function makeFarMachine(): Promise<void> {
  if (process.env["SUNDIAL_TEST_NAMESPACES"] === undefined) throw new Error("not in namespaces of its own");
  for (const command of [
    "ip netns add far",
    "ip link add near0 type veth peer name far0 netns far",
    `ip addr add ${NEAR}/24 brd + dev near0`,
    "ip link set near0 up",
    `ip -n far addr add ${FAR}/24 brd + dev far0`,
    "ip -n far link set far0 up",
    "ip -n far link set lo up",
  ]) {
    const [program, ...args] = command.split(" ");
    execFileSync(program!, args);
  }
  // Node.js lists only running interfaces, and the kernel sets that flag in the background.
  await eventually("the interface runs", () => networkInterfaces()["near0"]);
}

/** Sees to it that what is broadcast reaches nobody but the other machine. */
export function requireOwnNetwork(): void {
  const addresses = Object.values(networkInterfaces()).flatMap((all) => all ?? []);
  const others = addresses.filter(
    ({ internal, family, address }) => !internal && family === "IPv4" && address !== NEAR,
  );
  const routes = execFileSync("ip", ["route", "show", "default"], { encoding: "utf8" });
  if (others.length > 0 || routes !== "")
    throw new Error("this is not a network of the test's own: nothing is sent");
}
