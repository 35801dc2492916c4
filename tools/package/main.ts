/** `npm run package`: builds the archive and the Debian package for this platform, or one of the smaller npm packages. */
import { mkdirSync } from "node:fs";
import { resolve } from "node:path";
import { Argument, Command } from "commander";
import { packClient } from "../client-package.ts";
import { packToolkit } from "../toolkit-package.ts";
import { buildStandalonePackages, copyWithChecksums, temporaryWorkspace } from "./build.ts";

const NPM_PACKAGES = { client: packClient, toolkit: packToolkit };

async function buildPackages(
  part: keyof typeof NPM_PACKAGES | undefined,
  { output = part === undefined ? "release" : "." }: { output?: string },
): Promise<void> {
  const directory = resolve(output);
  if (part === undefined)
    return copyWithChecksums(await buildStandalonePackages(temporaryWorkspace()), directory);
  mkdirSync(directory, { recursive: true });
  console.log(NPM_PACKAGES[part](directory));
}

await new Command("npm run package --")
  .description("Builds an archive and a Debian package that include Node.js.")
  .addArgument(
    new Argument("[part]", "build only this part, as an npm package").choices(Object.keys(NPM_PACKAGES)),
  )
  .option("--output <directory>", 'directory for the packages (default: "release", or "." for a part)')
  .action(buildPackages)
  .parseAsync()
  .catch((error: Error) => {
    console.error(`cannot build the packages: ${error.message}`);
    process.exitCode = 1;
  });
