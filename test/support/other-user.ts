import { execFileSync, spawnSync } from "node:child_process";

/** The user "nobody", to whom nothing belongs. */
export const SOMEBODY_ELSE = 65_534;

/** Runs a command as another user; that takes the superuser. */
export function asUser(uid: number, command: readonly string[]): string[] {
  return ["setpriv", "--reuid", String(uid), "--clear-groups", "--", ...command];
}

/** Why this process cannot be another user; undefined: it can. The root of a user namespace mostly cannot. */
export function lackOfOtherUser(): string | undefined {
  const [program, ...args] = asUser(SOMEBODY_ELSE, ["true"]);
  return spawnSync(program!, args).status === 0 ? undefined : "it takes the superuser, to be somebody else";
}

const BIND_UDP = `
  import { createSocket } from "node:dgram";
  const [port, ...hosts] = process.argv.slice(1);
  for (const address of hosts) {
    const socket = createSocket({ type: address.includes(":") ? "udp6" : "udp4", reuseAddr: true });
    const outcome = await new Promise((resolve) => {
      socket.on("error", (error) => resolve(error.code));
      socket.bind({ port: Number(port), address }, () => resolve("bound"));
    });
    console.log(outcome);
    socket.close();
  }`;

/**
 * Tries to bind a UDP port as another user, with SO_REUSEADDR, on each of the addresses.
 * @returns the different outcomes: "bound" or an errno code
 */
export function bindUdpAsOtherUser(port: number, hosts: readonly string[]): string[] {
  const node = [process.execPath, "--input-type=module", "-e", BIND_UDP, String(port), ...hosts];
  const [program, ...args] = asUser(SOMEBODY_ELSE, node);
  const output = execFileSync(program!, args, { encoding: "utf8" });
  return [...new Set(output.trim().split("\n"))];
}
