import { missingCPackages } from "../test/support/stock-rpcgen.ts";
import type { Comparison } from "./harness/comparison.ts";
import {
  buildCPrograms,
  CALLS,
  type Driver,
  FULL,
  interleave,
  type Load,
  QUICK,
  type Rates,
  rpcLoad,
  type Server,
  startServer,
} from "./harness/echo-load.ts";
import type { Part, PartContext, PartReport } from "./harness/part.ts";
import { runProgram } from "./harness/run-program.ts";
import { buildWorkers, workerArgs } from "./harness/workers.ts";
import type { Workspace } from "./harness/workspace.ts";

const LOADS: readonly Load[] = [
  {
    name: "64 in flight",
    transport: "tcp",
    connections: 1,
    inFlight: 64,
    target: { kind: "atLeast", ratio: 3 },
  },
  {
    name: "one at a time",
    transport: "tcp",
    connections: 1,
    inFlight: 1,
    target: { kind: "atLeast", ratio: 1 },
  },
  {
    name: "8 connections",
    transport: "tcp",
    connections: 8,
    inFlight: 1,
    target: { kind: "atLeast", ratio: 1 },
  },
  {
    name: "UDP, 64 in flight",
    transport: "udp",
    connections: 1,
    inFlight: 64,
    target: { kind: "atLeast", ratio: 1 },
  },
  {
    name: "UDP, one at a time",
    transport: "udp",
    connections: 1,
    inFlight: 1,
    target: { kind: "atLeast", ratio: 1 },
  },
  {
    name: "UDP, 8 sockets",
    transport: "udp",
    connections: 8,
    inFlight: 1,
    target: { kind: "atLeast", ratio: 1 },
  },
];

/**
 * Our server of echo.x against one from stock rpcgen and libtirpc, each in a process of its own.
 *
 * The driver that the targets hold for is a small C program, which takes so little of the processor that the
 * server is what is measured, also one call at a time, where a driver in JavaScript would be half of the round
 * trip and so bring any two servers closer together. What a user of `RpcClient` sees of both servers is reported, too.
 */
export const rpc: Part = {
  name: "rpc",
  run: async (context: PartContext): Promise<PartReport> => {
    const packages = missingCPackages();
    if (packages.length > 0) {
      return { comparisons: [], measured: [], missing: [`libtirpc: apt install ${packages.join(" ")}`] };
    }
    const { workspace, quick } = context;
    const durations = quick ? QUICK : { ...FULL, rounds: context.rounds ?? FULL.rounds };
    const programs = await buildCPrograms(workspace);
    await buildWorkers(workspace);
    const startNode = (name: string, worker: string): Promise<Server> =>
      startServer(workspace, name, process.execPath, workerArgs(worker, []));
    const sundial = await startNode("sundial-echo", "echo-server");
    const bare = await startNode("bare-echo", "bare-echo-server");
    const peer = await startServer(workspace, "libtirpc-echo", programs.server, []);
    const drivers = { rpcLoad: rpcLoad(workspace, programs.load), rpcClient: rpcClient(workspace) };
    const comparisons: Comparison[] = [];
    for (const load of LOADS) {
      for (const call of CALLS) {
        const benchmark = `${call.name}, ${load.name}`;
        context.progress(benchmark);
        const compare = (driver: Driver, beside: Server = peer): Promise<Rates> =>
          interleave(
            durations,
            (ports) => driver(ports[load.transport], call, load, durations),
            sundial.ports,
            beside.ports,
          );
        const base = { unit: "calls/s", peerName: "libtirpc" };
        comparisons.push({ ...base, benchmark, ...(await compare(drivers.rpcLoad)), target: load.target });
        if (call.procedure === "null" && load.inFlight === 1) {
          const rates = await compare(drivers.rpcLoad, bare);
          comparisons.push({
            unit: "calls/s",
            peerName: "bare Node",
            benchmark: `${benchmark}, beside no RPC`,
            ...rates,
          });
        }
        if (load.connections > 1) continue;
        const throughClient = `${benchmark}, called with ${load.transport === "tcp" ? "RpcClient" : "RpcUdpClient"}`;
        comparisons.push({ ...base, benchmark: throughClient, ...(await compare(drivers.rpcClient)) });
      }
    }
    await Promise.all([sundial, bare, peer].map(({ running }) => running.stop()));
    const version = (await runProgram(workspace, "pkg-config", ["--modversion", "libtirpc"])).trim();
    return {
      comparisons,
      measured: [`libtirpc ${version}, stock rpcgen -C, gcc -O2`],
      missing: [],
    };
  },
};

function rpcClient(workspace: Workspace): Driver {
  return async (port, call, { transport, inFlight }, { warmUpMs, measureMs }) => {
    const flags = {
      "--transport": transport,
      "--port": port,
      "--procedure": call.procedure,
      "--in-flight": inFlight,
      "--warm-up-ms": warmUpMs,
      "--measure-ms": measureMs,
    };
    const args = Object.entries(flags).flatMap(([flag, value]) => [flag, String(value)]);
    return Number(await runProgram(workspace, process.execPath, workerArgs("echo-client", args)));
  };
}
