/**
 * `npm run generate`: compiles the contracts in `idl/` to the `gen/` directories of the modules that use them, and
 * updates the command list in the manual.
 * `--check` writes nothing and exits 1 when a file on the disk is not what would be written.
 */

import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { type CompileOptions, compile, RpcgenError, Source } from "../src/rpcgen/index.ts";
import { protoCodecs } from "./proto-codecs.ts";

function optionsFor(idl: string, output: string): CompileOptions {
  if (output.startsWith("clients/")) return { target: output.endsWith(".go") ? "go" : "python" };
  // Examples are what a user of the package would write.
  if (output.startsWith("examples/"))
    return output.endsWith(".py") ? { target: "python", client: false, server: true } : {};
  const from = dirname(output);
  return {
    // Our own contracts keep 64-bit numbers below 2^53, because BigInt costs more than all the rest of a decode.
    hyper: dirname(idl) === "idl" && idl !== "idl/nfs.x" ? "number" : "bigint",
    // The product encodes views of any buffer, and decodes to views where it can.
    anyBuffer: dirname(idl) === "idl",
    importXdr: relative(from, "src/xdr/index.ts"),
    importOncrpc: relative(from, "src/oncrpc/procedure.ts"),
  };
}

/** Which files each contract is compiled to. */
export type Contracts = ReadonlyMap<string, string | readonly string[]>;

const CONTRACTS: Contracts = new Map<string, string | string[]>([
  ["idl/rpc.x", "src/oncrpc/gen/rpc.ts"],
  ["idl/rpcbind.x", "src/oncrpc/gen/rpcbind.ts"],
  ["idl/gss.x", "src/oncrpc/gen/gss.ts"],
  ["idl/nfs.x", "src/nfs/gen/nfs.ts"],
  ["idl/mount.x", "src/nfs/gen/mount.ts"],
  ["idl/kv.x", ["src/kv/gen/kv.ts", "clients/python/sundial/gen/kv.py", "clients/go/gen/kv/kv.go"]],
  ["idl/raft.x", "src/kv/gen/raft.ts"],
  ["idl/log.x", "src/kv/gen/log.ts"],
  ["idl/store.x", "src/kv/gen/store.ts"],
  ["idl/snapshot.x", "src/kv/gen/snapshot.ts"],
  ["idl/gateway.x", "src/kv/gen/gateway.ts"],
  ["idl/etcd.proto", "src/kv/gen/etcd.ts"],
  ["bench/peers/libtirpc-echo/echo.x", "bench/gen/echo.ts"],
  ["examples/porting/tally.x", "examples/porting/tally.ts"],
  ["examples/calculator/calc.x", "examples/calculator/calc.ts"],
  ["examples/instrument/vxi11.x", "examples/instrument/gen/vxi11.py"],
  ["examples/mount/mount.x", "examples/mount/mount.ts"],
  ["test/support/gauntlet/gauntlet.x", "test/support/gauntlet/gen/gauntlet.ts"],
  ["bench/peers/xdrmem/messages.x", "bench/gen/messages.ts"],
  ["test/system/interop/c/twin.x", "test/system/interop/gen/twin.ts"],
  ["test/system/interop/c/pointer.x", "test/system/interop/gen/pointer.ts"],
  ["test/system/clients/server-specification/spec.x", "test/system/clients/server-specification/gen/spec.ts"],
]);

/**
 * Brings the generated files below `root` up to date, or with `check` only looks.
 * @returns what is wrong, a text each; none when the files are, or are now, what they must be
 */
export function generate(root: string, contracts: Contracts, check: boolean): string[] {
  const problems = readdirSync(join(root, "idl"))
    .filter((file) => file !== "openapi.yaml")
    .map((file) => `idl/${file}`)
    .filter((idl) => !contracts.has(idl))
    .map((idl) => `${idl} is compiled to nothing: give it a row in tools/generate.ts`);
  const jobs = [...contracts].flatMap(([idl, outputs]) =>
    [outputs].flat().map((output) => ({ idl, output })),
  );
  for (const { idl, output } of jobs) {
    try {
      const options = {
        ...optionsFor(idl, output),
        readFile: (path: string) => readIfThere(join(root, path)),
      };
      const generated = idl.endsWith(".proto")
        ? protoCodecs(readFileSync(join(root, idl), "utf8"), idl)
        : compile(new Source(readFileSync(join(root, idl), "utf8"), idl), options);
      if (isCurrent(join(root, output), generated)) continue;
      if (check) problems.push(`${output} is not what ${idl} compiles to: run "npm run generate"`);
      else writeGenerated(join(root, output), generated);
    } catch (error) {
      if (!(error instanceof RpcgenError)) throw error;
      problems.push(error.message);
    }
  }
  return problems;
}

async function generateCommandList(root: string, check: boolean): Promise<string[]> {
  // This loads the product, which may already use the code that has just been generated.
  const { COMMAND_PAGE, withCommandList } = await import("./command-list.ts");
  const path = join(root, COMMAND_PAGE);
  const generated = withCommandList(readFileSync(path, "utf8"));
  if (isCurrent(path, generated)) return [];
  if (check) return [`the command list in ${COMMAND_PAGE} is out of date: run "npm run generate"`];
  writeGenerated(path, generated);
  return [];
}

function notLoaded(error: Error): string[] {
  const advice = 'if a procedure is new, declare it in idl/kv.x and run "npm run generate" again';
  return [`cannot update the command list, because kv_client does not load: ${error.message}; ${advice}`];
}

function isCurrent(path: string, generated: string): boolean {
  return readIfThere(path) === generated;
}

function readIfThere(path: string): string | undefined {
  return existsSync(path) ? readFileSync(path, "utf8") : undefined;
}

function writeGenerated(path: string, generated: string): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, generated);
  console.log(`${path} written`);
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const root = join(dirname(fileURLToPath(import.meta.url)), "..");
  const check = process.argv.includes("--check");
  const problems = generate(root, CONTRACTS, check);
  if (problems.length === 0) problems.push(...(await generateCommandList(root, check).catch(notLoaded)));
  for (const problem of problems) console.error(problem);
  process.exitCode = problems.length > 0 ? 1 : 0;
}
