import { readFileSync } from "node:fs";
import { createServer, type Server } from "node:net";

/** Browsers and `fetch` refuse 10080, and some below it. */
const LOWEST_PORT = 10_081;
const RANGE_FILE = "/proc/sys/net/ipv4/ip_local_port_range";

/**
 * Only ports below the ephemeral range are used. An outgoing connection could take an ephemeral port while its server
 * is down, and a client of that server could even be connected to itself.
 */
const FIRST_EPHEMERAL_PORT = firstEphemeralPort();

/** A process owns a block of ports while it listens on the first of them, so parallel tests never get the same port. */
const BLOCK_PORTS = 32;
const BLOCKS = Math.floor((FIRST_EPHEMERAL_PORT - LOWEST_PORT) / BLOCK_PORTS);

const unusedPorts: number[] = [];

/** Returns different loopback ports on which nobody listens, and which no other running test or benchmark has been given. */
export async function freePorts(count: number): Promise<number[]> {
  const ports: number[] = [];
  while (ports.length < count) {
    const port = unusedPorts.pop();
    if (port === undefined) await tryToOwnBlock();
    else if (await isFree(port)) ports.push(port);
  }
  return ports;
}

async function tryToOwnBlock(): Promise<void> {
  const first = LOWEST_PORT + BLOCK_PORTS * Math.floor(Math.random() * BLOCKS);
  const marker = await tryToListen(first);
  if (marker === undefined) return;
  marker.unref();
  for (let port = first + 1; port < first + BLOCK_PORTS; port++) unusedPorts.push(port);
}

async function isFree(port: number): Promise<boolean> {
  const server = await tryToListen(port);
  if (server !== undefined) await new Promise((resolve) => server.close(resolve));
  return server !== undefined;
}

function tryToListen(port: number): Promise<Server | undefined> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy());
    server.once("error", () => resolve(undefined));
    server.listen({ port, host: "127.0.0.1", exclusive: true }, () => resolve(server));
  });
}

function firstEphemeralPort(): number {
  try {
    return Number(readFileSync(RANGE_FILE, "utf8").split(/\s+/)[0]);
  } catch {
    return 32_768;
  }
}
