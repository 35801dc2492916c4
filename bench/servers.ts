/** Compares Go's RPC server with libtirpc's, and Python's with a bare socket server. See README.md. */
import { copyFileSync, cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { compile, Source } from "../src/rpcgen/index.ts";
import { missingCPackages } from "../test/support/stock-rpcgen.ts";
import type { Comparison } from "./harness/comparison.ts";
import {
  buildCPrograms,
  CALLS,
  FULL,
  interleave,
  type Load,
  QUICK,
  rpcLoad,
  type Server,
  startServer,
} from "./harness/echo-load.ts";
import type { Part, PartContext, PartReport } from "./harness/part.ts";
import { runProgram } from "./harness/run-program.ts";
import { findTool } from "./harness/tool.ts";
import { ROOT } from "./harness/workers.ts";
import type { Workspace } from "./harness/workspace.ts";

const SOURCES = join(ROOT, "bench", "peers", "echo-servers");
const ECHO_X = join(ROOT, "bench", "peers", "libtirpc-echo", "echo.x");

function generate(target: "python" | "go"): string {
  return compile(new Source(readFileSync(ECHO_X, "utf8"), ECHO_X), { target, server: true });
}

async function startGoServer(workspace: Workspace, go: string): Promise<Server> {
  const directory = workspace.subdirectory("go-echo");
  mkdirSync(join(directory, "echo"));
  writeFileSync(join(directory, "echo", "echo.go"), generate("go"));
  copyFileSync(join(SOURCES, "server.go"), join(directory, "server.go"));
  const runtime = `require sundial.example/kv v0.0.0\nreplace sundial.example/kv => ${join(ROOT, "clients", "go")}\n`;
  writeFileSync(join(directory, "go.mod"), `module bench\ngo 1.27\n${runtime}`);
  await runProgram(workspace, go, ["build", "-C", directory, "-buildvcs=false", "-o", "server", "."]);
  return startServer(workspace, "go-echo", join(directory, "server"), []);
}

function startPythonServer(workspace: Workspace, python: string): Promise<Server> {
  const directory = workspace.subdirectory("python-echo");
  writeFileSync(join(directory, "echo.py"), generate("python"));
  copyFileSync(join(SOURCES, "server.py"), join(directory, "server.py"));
  cpSync(join(ROOT, "clients", "python", "sundial"), join(directory, "sundial"), { recursive: true });
  return startServer(workspace, "python-echo", python, [join(directory, "server.py")]);
}

async function run({ workspace, quick, progress }: PartContext): Promise<PartReport> {
  const go = findTool("go");
  const python = findTool("python3");
  const packages = missingCPackages();
  if (go === undefined || python === undefined || packages.length > 0)
    return {
      comparisons: [],
      measured: [],
      missing: [`servers: ${["Go", "Python 3.15", ...packages].join(", ")}`],
    };
  const durations = quick ? QUICK : FULL;
  const programs = await buildCPrograms(workspace);
  const driver = rpcLoad(workspace, programs.load);
  const pairs = [
    {
      language: "Go",
      ours: await startGoServer(workspace, go),
      peerName: "libtirpc",
      peer: await startServer(workspace, "libtirpc-echo", programs.server, []),
      ratio: 0.9,
    },
    {
      language: "Python",
      ours: await startPythonServer(workspace, python),
      peerName: "bare Python",
      peer: await startServer(workspace, "bare-python", python, [join(SOURCES, "bare_server.py")]),
      ratio: 0.5,
    },
  ];
  const comparisons: Comparison[] = [];
  for (const { language, ours, peerName, peer, ratio } of pairs) {
    const target = { kind: "atLeast", ratio } as const;
    const load: Load = { name: "8 connections", transport: "tcp", connections: 8, inFlight: 1, target };
    for (const call of CALLS) {
      const benchmark = `${language} server: ${call.name}, ${load.name}`;
      progress(benchmark);
      const rates = await interleave(
        durations,
        ({ tcp }) => driver(tcp, call, load, durations),
        ours.ports,
        peer.ports,
      );
      comparisons.push({ benchmark, unit: "calls/s", peerName, target, ...rates });
    }
    await Promise.all([ours.running.stop(), peer.running.stop()]);
  }
  const versions = [
    await runProgram(workspace, go, ["version"]),
    await runProgram(workspace, python, ["-V"]),
  ];
  return {
    comparisons,
    measured: [`servers: ${versions.map((line) => line.trim()).join("; ")}`],
    missing: [],
  };
}

export const servers: Part = { name: "servers", run };
