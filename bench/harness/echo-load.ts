/** Starts servers of echo.x, and measures them with the load generator `peers/rpc-load`. */
import { join } from "node:path";
import { compileGenerated, compileProgram, rpcgen } from "../../test/support/stock-rpcgen.ts";
import type { Target } from "./comparison.ts";
import { poll } from "./poll.ts";
import { runProgram } from "./run-program.ts";
import { ROOT } from "./workers.ts";
import type { Running, Workspace } from "./workspace.ts";

/** ECHO_PROGRAM and ECHO_V1 of echo.x. */
const PROGRAM = ["0x20004543", "1"];
const START_TIMEOUT_MS = 10_000;

export interface Call {
  readonly name: string;
  readonly procedure: "null" | "echo";
  /** Its number and the bytes of its argument, for rpc-load; -1: it has none. */
  readonly loadArgs: readonly [string, string];
}

export const CALLS: readonly Call[] = [
  { name: "NULL", procedure: "null", loadArgs: ["0", "-1"] },
  { name: "echo of 256 bytes", procedure: "echo", loadArgs: ["1", "256"] },
];

export interface Load {
  readonly name: string;
  readonly transport: "tcp" | "udp";
  readonly connections: number;
  /** On each connection. */
  readonly inFlight: number;
  readonly target: Target;
}

export interface Durations {
  readonly rounds: number;
  readonly warmUpMs: number;
  readonly measureMs: number;
}

export const FULL: Durations = { rounds: 5, warmUpMs: 1000, measureMs: 2000 };
export const QUICK: Durations = { rounds: 1, warmUpMs: 200, measureMs: 300 };

/** Calls a second on the server at a port. */
export type Driver = (port: number, call: Call, load: Load, durations: Durations) => Promise<number>;

/** Where a server listens. */
export interface Ports {
  readonly tcp: number;
  readonly udp: number;
}

export interface Server {
  readonly running: Running;
  readonly ports: Ports;
}

export interface Rates {
  readonly sundial: number[];
  readonly peer: number[];
}

/** A B A B …, so that what else the machine does meets both alike. */
export async function interleave(
  durations: Durations,
  measure: (ports: Ports) => Promise<number>,
  sundialPorts: Ports,
  peerPorts: Ports,
): Promise<Rates> {
  const rates: Rates = { sundial: [], peer: [] };
  for (let round = 0; round < durations.rounds; round++) {
    rates.sundial.push(await measure(sundialPorts));
    rates.peer.push(await measure(peerPorts));
  }
  return rates;
}

export async function buildCPrograms(workspace: Workspace): Promise<{ server: string; load: string }> {
  const peers = join(ROOT, "bench", "peers");
  // An earlier part may have built them, and rpcgen does not overwrite a file.
  workspace.removeSubdirectory("rpc");
  const directory = workspace.subdirectory("rpc");
  const generated = rpcgen(join(peers, "libtirpc-echo", "echo.x"), directory);
  const objects = compileGenerated([generated.xdr, generated.dispatch], directory, "-O2");
  return {
    server: compileProgram(join(peers, "libtirpc-echo", "echo-server.c"), objects, directory),
    load: compileProgram(join(peers, "rpc-load", "rpc-load.c"), [], directory),
  };
}

/** Starts a server that prints its TCP and its UDP port. */
export async function startServer(
  workspace: Workspace,
  name: string,
  command: string,
  args: readonly string[],
): Promise<Server> {
  const running = workspace.start(name, command, args);
  const [, tcp, udp] = await poll(`${name}: its ports`, START_TIMEOUT_MS, () => {
    if (!running.isRunning()) throw new Error(running.output());
    return /^(\d+) (\d+)$/m.exec(running.output()) ?? undefined;
  });
  return { running, ports: { tcp: Number(tcp), udp: Number(udp) } };
}

export function rpcLoad(workspace: Workspace, program: string): Driver {
  return async (port, call, { transport, connections, inFlight }, { warmUpMs, measureMs }) => {
    const numbers = [connections, inFlight, warmUpMs, measureMs].map(String);
    const args = [transport, String(port), ...PROGRAM, ...call.loadArgs, ...numbers];
    return Number(await runProgram(workspace, program, args));
  };
}
