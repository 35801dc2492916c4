/** Runs a program of this checkout on another build of the product. */
import { basename, dirname, join } from "node:path";
import { build, type Plugin } from "esbuild";
import { succeed } from "./languages.ts";
import { scratchDirectory } from "./scratch-directory.ts";

/**
 * Returns the command that runs a TypeScript program. The program may import the entry files in `src`, and `gen/NAME.ts`
 * beside a `NAME.x`. It gets the build's libraries and the output of the build's generator instead.
 *
 * @param root  a directory with `bin/` and `dist/`
 */
export async function bundleForBuild(program: string, root: string): Promise<string[]> {
  const plugin: Plugin = {
    name: "build",
    setup({ onResolve, onLoad }) {
      onResolve({ filter: /^sundial-kv\/\w+$|\/src\/\w+\/index\.ts$/ }, ({ path }) => ({
        path: join(root, "dist", basename(path.replace("/index.ts", "")), "index.js"),
        external: true,
      }));
      onLoad({ filter: /\/gen\/\w+\.ts$/ }, async ({ path }) => {
        const idl = join(dirname(path), "..", `${basename(path, ".ts")}.x`);
        return { contents: await generateWithBuild(root, idl), loader: "ts" };
      });
    },
  };
  const outfile = join(scratchDirectory(), "program.mjs");
  await build({
    entryPoints: [program],
    outfile,
    bundle: true,
    platform: "node",
    format: "esm",
    plugins: [plugin],
  });
  return [process.execPath, outfile];
}

/** Returns the code that a build's `rpcgen-ts` generates. */
export function generateWithBuild(root: string, idl: string, ...flags: string[]): Promise<string> {
  return succeed([process.execPath, join(root, "bin", "rpcgen-ts"), idl, ...flags, "-o", "-"]);
}
