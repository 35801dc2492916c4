import { join } from "node:path";
import { ROOT, type RunningProgram, start } from "./child-programs.ts";
import { eventually } from "./eventually.ts";
import { scratchDirectory } from "./scratch-directory.ts";
import { compileGenerated, compileProgram, rpcgen } from "./stock-rpcgen.ts";

let built: string | undefined;

/** The path of test/system/interop/c/bound-calc.c as a program; made when it is first needed. */
export function boundCalc(): string {
  if (built === undefined) {
    const directory = scratchDirectory();
    const { xdr, client, dispatch } = rpcgen(join(ROOT, "examples", "calculator", "calc.x"), directory);
    const objects = compileGenerated([xdr, client, dispatch], directory);
    built = compileProgram(join(ROOT, "test", "system", "interop", "c", "bound-calc.c"), objects, directory);
  }
  return built;
}

/**
 * Runs a test with the server in C, once it is registered.
 * @param within  the beginning of a command that runs it elsewhere, such as in another network
 */
export async function withCServer(
  args: readonly string[],
  test: () => Promise<void>,
  within: readonly string[] = [],
): Promise<void> {
  const server: RunningProgram = start([...within, boundCalc(), ...args]);
  try {
    await eventually("the C server is ready", () => {
      if (server.process.exitCode !== null) throw new Error(server.stderr());
      return server.stdout().startsWith("ready") ? true : undefined;
    });
    await test();
  } finally {
    server.process.kill("SIGTERM");
    await server.ended;
  }
}
