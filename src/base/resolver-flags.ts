import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";

/**
 * Returns the Node.js flags that a child process needs to load this package without the application's NODE_OPTIONS.
 * Only Yarn's Plug'n'Play needs any: it keeps packages in zip files, which Node.js reads through Yarn's two hooks.
 */
export function resolverFlags(): string[] {
  if (process.versions["pnp"] === undefined) return [];
  const hook = createRequire(import.meta.url ?? __filename).resolve("pnpapi");
  const loader = join(dirname(hook), ".pnp.loader.mjs");
  if (!existsSync(loader)) return ["--require", hook];
  // Node.js would otherwise print a warning about `--experimental-loader` at each start.
  const quiet = "--disable-warning=ExperimentalWarning";
  return ["--require", hook, quiet, "--experimental-loader", pathToFileURL(loader).href];
}
