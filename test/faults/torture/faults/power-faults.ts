import type { RealServer } from "../../../support/real-server.ts";
import type { Victims } from "../victims.ts";
import type { FaultKind } from "./fault.ts";

/** A server's machine loses its power, and with it what was not synced. */
export const POWER_LOSS: FaultKind = {
  name: "power loss",
  needs: "power",
  target: "free",
  async strike({ victims, victim, random }) {
    // What a server finds after kill -9 is with the kernel, and need not be on the disk.
    if (random() < 0.5) {
      await victim.kill("SIGKILL");
      victim.start();
      await victim.line(/: listening on /);
    }
    await losePower(victims, [victim], random);
    return async () => {
      victim.start();
      return true;
    };
  },
};

/** The same at several servers at once; every other time at all. */
export const BLACKOUT: FaultKind = {
  name: "blackout",
  needs: "power",
  target: "all",
  async strike({ victims, random }) {
    const { servers } = victims.cluster;
    const spared = random() < 0.5 ? 0 : 1 + Math.floor(random() * (servers.length - 2));
    const dark = servers.toSorted(() => random() - 0.5).slice(spared);
    await losePower(victims, dark, random);
    return async () => {
      for (const server of dark) server.start();
      return true;
    };
  },
};

async function losePower(
  victims: Victims,
  servers: readonly RealServer[],
  random: () => number,
): Promise<void> {
  await Promise.all(servers.map((server) => server.kill("SIGKILL")));
  for (const server of servers) victims.powerOf(server).fail(random);
}
