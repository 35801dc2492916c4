/** `npm run package`: builds the archive and the Debian package for this platform, and writes their checksums. */
import { resolve } from "node:path";
import { Command } from "commander";
import { buildStandalonePackages, copyWithChecksums, temporaryWorkspace } from "./build.ts";

async function buildPackages(output: string): Promise<void> {
  copyWithChecksums(await buildStandalonePackages(temporaryWorkspace()), output);
}

await new Command("npm run package --")
  .description("Builds an archive and a Debian package that include Node.js.")
  .option("--output <directory>", "directory for the packages and their checksums", "release")
  .action(({ output }: { output: string }) => buildPackages(resolve(output)))
  .parseAsync()
  .catch((error: Error) => {
    console.error(`cannot build the packages: ${error.message}`);
    process.exitCode = 1;
  });
