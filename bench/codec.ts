import { writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { compileGenerated, compileProgram, missingCPackages, rpcgen } from "../test/support/stock-rpcgen.ts";
import type { Comparison, Target } from "./harness/comparison.ts";
import { packageVersion } from "./harness/package-version.ts";
import type { Part, PartContext, PartReport } from "./harness/part.ts";
import { runForJson, runProgram } from "./harness/run-program.ts";
import { buildPeer, buildWorkers, ROOT, workerArgs } from "./harness/workers.ts";
import type { Workspace } from "./harness/workspace.ts";
import type { CodecTiming } from "./workers/codec.ts";

/*
 * Two costs limit the generated codecs:
 *
 * - `encodeXdr` allocates separate memory for a result of more than 64 bytes, so that it can be transferred. RPC calls and
 *   replies use reused buffers, and do not have this cost.
 * - V8 inlines at most 920 bytes into a function, which covers about eight fields. Each further field costs a call. Reading
 *   all words into an array first is a little faster, but the generated code would no longer resemble the `.x` file.
 */

const JS_XDR = "@stellar/js-xdr";
const JS_XDR_PEER = "bench/peers/js-xdr";
const JS_XDR_TARGET: Target = { kind: "atLeast", ratio: 10 };
const XDRMEM_TARGET: Target = { kind: "atLeast", ratio: 0.3 };
const NANOSECONDS_A_SECOND = 1e9;
const XDRMEM = join(ROOT, "bench", "peers", "xdrmem");

interface MessageTypes {
  readonly idl: string;
  readonly types: readonly string[];
  /** For gcc. */
  readonly flags: readonly string[];
}

const MESSAGES: readonly MessageTypes[] = [
  { idl: join(ROOT, "idl", "raft.x"), types: ["raft_append_args"], flags: [] },
  { idl: join(ROOT, "idl", "kv.x"), types: ["kv_put_args"], flags: [] },
  { idl: join(ROOT, "idl", "rpc.x"), types: ["rpc_msg"], flags: [`-I${join(XDRMEM, "only-xdr")}`] },
  {
    idl: join(XDRMEM, "messages.x"),
    types: ["file_attributes", "directory_listing", "job", "samples", "block"],
    flags: [],
  },
];

/**
 * Generated codecs against js-xdr, and against what rpcgen generates for C on libtirpc's xdrmem: the same values and, as
 * is checked first, the same bytes.
 */
export const codec: Part = {
  name: "codec",
  run: async (context: PartContext): Promise<PartReport> => {
    const { workspace, quick } = context;
    const version = packageVersion(JS_XDR, join(ROOT, JS_XDR_PEER));
    if (version === undefined) {
      return { comparisons: [], measured: [], missing: [`${JS_XDR}: npm ci --prefix ${JS_XDR_PEER}`] };
    }
    const packages = missingCPackages();
    const missing = packages.length === 0 ? [] : [`libtirpc: apt install ${packages.join(" ")}`];
    await buildWorkers(workspace);
    await buildPeer(workspace, JS_XDR_PEER);
    context.progress("codecs");
    const args = quick ? ["--rounds", "1", "--sample-ms", "40"] : ["--rounds", "5", "--sample-ms", "300"];
    if (packages.length === 0) args.push("--xdrmem", buildXdrmem(workspace));
    const timings = await runForJson<CodecTiming[]>(workspace, process.execPath, workerArgs("codec", args));
    const measured = [`${JS_XDR} ${version}`];
    if (packages.length === 0) {
      const libtirpc = (await runProgram(workspace, "pkg-config", ["--modversion", "libtirpc"])).trim();
      measured.push(`C: stock rpcgen -C, xdrmem of libtirpc ${libtirpc}, gcc -O2`);
    }
    return { comparisons: timings.flatMap(toComparisons), measured, missing };
  },
};

/** @returns the directory with a program for each message, named as its type */
function buildXdrmem(workspace: Workspace): string {
  const directory = workspace.subdirectory("xdrmem");
  for (const { idl, types, flags } of MESSAGES) {
    const { header, xdr } = rpcgen(idl, directory);
    const objects = compileGenerated([xdr], directory, "-O2", flags);
    for (const type of types) {
      const source = join(directory, `${type}.c`);
      const definitions = [`HEADER "${basename(header)}"`, `TYPE ${type}`, `ROUTINE xdr_${type}`];
      const lines = definitions.map((definition) => `#define ${definition}\n`);
      writeFileSync(source, `${lines.join("")}#include "${join(XDRMEM, "codec-load.c")}"\n`);
      compileProgram(source, objects, directory, flags);
    }
  }
  return directory;
}

function toComparisons(timing: CodecTiming): Comparison[] {
  const { name, sundial, jsXdr, xdrmem } = timing;
  const against = (peer: readonly number[], peerName: string, target: Target): Comparison[] =>
    peer.length === 0
      ? []
      : [
          {
            benchmark: name,
            unit: "messages/s",
            sundial: sundial.map(toRate),
            peer: peer.map(toRate),
            peerName,
            target,
          },
        ];
  return [...against(jsXdr, "js-xdr", JS_XDR_TARGET), ...against(xdrmem, "C", XDRMEM_TARGET)];
}

function toRate(nanoseconds: number): number {
  return NANOSECONDS_A_SECOND / nanoseconds;
}
