/**
 * Measures the CPU time of one call, with small and large messages. Each row is the median of alternating rounds.
 *
 *     npm run bench -- call-costs [BUILD]
 *
 * The peer is libtirpc, or else the same program on the build in that directory.
 */
import { resolve } from "node:path";
import { enterRpcbindNamespaces } from "../test/support/rpcbind-programs.ts";
import { missingCPackages } from "../test/support/stock-rpcgen.ts";
import type { Language, SpecOptions } from "../test/system/clients/server-specification/implementations.ts";
import { SpecServer } from "../test/system/clients/server-specification/spec-server.ts";
import { exactCpuMs } from "./harness/machine.ts";
import { median } from "./harness/median.ts";
import { formatNumber, formatRows } from "./harness/table.ts";
import { ROOT } from "./harness/workers.ts";
import { ProgramClients, StockClients } from "./loads/clients.ts";
import type { Calls, Clients } from "./loads/site.ts";

const ROUNDS = 7;

const CALLS: Readonly<Record<string, Calls>> = {
  "upload of 256 bytes": { clients: 1, calls: 20_000, operation: "put", bytes: 256 },
  "upload of 200 kB": { clients: 1, calls: 2_000, operation: "put", bytes: 200_000 },
  "upload of 3 MB": { clients: 1, calls: 150, operation: "put", bytes: 3_000_000 },
  "reply of 3 MB": { clients: 1, calls: 150, operation: "get", bytes: 3_000_000 },
};

/** A program's data of 220,000 objects. Each full garbage collection must visit them. */
const HEAP_MIB = 100;

const SERVERS: Readonly<Record<string, { readonly language: Language } & SpecOptions>> = {
  RpcServer: { language: "typescript", concurrent: 1 },
  "RpcServer with a heap": { language: "typescript", concurrent: 1, heapMib: HEAP_MIB },
  "RpcServer with a heap, no garbage": {
    language: "typescript",
    concurrent: 1,
    heapMib: HEAP_MIB,
    avoidsGarbage: 1,
  },
  serveRpc: { language: "typescript" },
  "Go server": { language: "go" },
  "Python server": { language: "python" },
};

/** Clients, and the process whose CPU time counts. */
interface Side {
  readonly clients: Clients;
  readonly pid: number;
}

async function microsecondsOf({ clients, pid }: Side, calls: Calls): Promise<number> {
  const beforeMs = exactCpuMs(pid);
  const failure = await clients.run(calls);
  if (failure !== undefined) throw new Error(failure);
  return (1000 * (exactCpuMs(pid) - beforeMs)) / calls.calls;
}

async function row(name: string, calls: Calls, sides: readonly Side[]): Promise<string[]> {
  const times = sides.map((): number[] => []);
  // The first round warms up.
  for (let round = 0; round <= ROUNDS; round++)
    for (const [index, side] of sides.entries()) times[index]!.push(await microsecondsOf(side, calls));
  const [ours, peer] = times.map((all) => median(all.slice(1))!);
  const beside = peer === undefined ? ["", ""] : [formatNumber(peer), `${(ours! / peer).toFixed(2)}x`];
  return [name, formatNumber(ours!), ...beside];
}

async function serverRows(name: string, other: string | undefined): Promise<string[][]> {
  const { language, ...options } = SERVERS[name]!;
  const start = (root: string) => SpecServer.start(language, { ...options, register: 0 }, [], root);
  const servers = [await start(ROOT), await (other ? start(other) : SpecServer.start("c", {}, []))];
  try {
    const sides = servers.map(({ tcp, program }) => ({
      clients: new StockClients(tcp.port),
      pid: program.pid,
    }));
    const rows: string[][] = [];
    for (const [call, calls] of Object.entries(CALLS)) rows.push(await row(`${name}: ${call}`, calls, sides));
    return rows;
  } finally {
    for (const server of servers) await server.destroy();
  }
}

async function clientRow(other: string | undefined): Promise<string[]> {
  const server = await SpecServer.start("c", {}, []);
  const sides: Side[] = [];
  try {
    for (const root of other ? [ROOT, other] : [ROOT]) {
      const clients = await ProgramClients.start({
        program: "rpc",
        root,
        ports: [server.tcp.port],
        certs: undefined,
      });
      sides.push({ clients, pid: clients.pids[0]! });
    }
    return await row("RpcClient: reply of 3 MB", CALLS["reply of 3 MB"]!, sides);
  } finally {
    for (const { clients } of sides) clients.close();
    await server.destroy();
  }
}

const lack = enterRpcbindNamespaces(missingCPackages());
if (lack !== undefined) throw new Error(lack);
const other = process.argv[2] && resolve(process.argv[2]);
const rows = [["CPU time of a call, µs", "Sundial", other ? "other build" : "libtirpc", "ratio"]];
for (const name of Object.keys(SERVERS)) rows.push(...(await serverRows(name, other)));
rows.push(await clientRow(other));
console.log(formatRows(rows, new Set([1, 2, 3])));
