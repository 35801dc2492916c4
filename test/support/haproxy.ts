import { writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { start } from "./child-programs.ts";
import { eventually } from "./eventually.ts";
import { freePorts } from "./free-ports.ts";
import { isInstalled } from "./program.ts";
import { scratchDirectory } from "./scratch-directory.ts";

/** The Debian packages that `withHaproxy` needs and this machine lacks. */
export const HAPROXY_MISSING: readonly string[] = isInstalled("haproxy", ["-v"]) ? [] : ["haproxy"];

export interface Balancer {
  readonly port: number;
  /** Lets the server with this port take new connections too. */
  enable(port: number): Promise<void>;
}

/**
 * Runs haproxy as a round-robin TCP balancer whose health checks only connect, so they do not notice a hung server.
 * At first, all connections go to `firstPort`.
 */
export async function withHaproxy(
  ports: readonly number[],
  firstPort: number,
  use: (balancer: Balancer) => Promise<void>,
): Promise<void> {
  const [port] = await freePorts(1);
  const directory = scratchDirectory();
  const socket = join(directory, "admin");
  const file = join(directory, "haproxy.cfg");
  const servers = ports.map(
    (one) => `server ${one} 127.0.0.1:${one} check ${one === firstPort ? "" : "disabled"}`,
  );
  writeFileSync(
    file,
    `global
      maxconn 100
      stats socket ${socket} level admin
    listen sundial
      mode tcp
      bind 127.0.0.1:${port}
      balance roundrobin
      timeout connect 2s
      timeout client 5m
      timeout server 5m
      ${servers.join("\n")}\n`,
  );
  const command = async (line: string): Promise<string> => text(connect(socket).end(`${line}\n`));
  const haproxy = start(["haproxy", "-db", "-f", file]);
  try {
    await eventually("haproxy runs", () => command("show info").catch(() => undefined));
    await use({ port: port!, enable: async (one) => void (await command(`enable server sundial/${one}`)) });
  } finally {
    haproxy.process.kill("SIGKILL");
    await haproxy.ended;
  }
}
