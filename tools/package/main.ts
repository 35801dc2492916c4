/** `npm run package`: builds the archive and the Debian package for this platform, and writes their checksums. */
import { spawnSync } from "node:child_process";
import { hash } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join, resolve } from "node:path";
import { Command } from "commander";
import { buildArchive } from "./archive.ts";
import { buildDeb } from "./deb.ts";
import { writeFile } from "./files.ts";
import { bundledNodeWarning } from "./node-release.ts";
import { buildTree } from "./tree.ts";

function isInstalled(program: string): boolean {
  return spawnSync(program, ["--version"]).status === 0;
}

function copyWithChecksums(paths: readonly string[], output: string): void {
  let checksums = "";
  for (const path of paths) {
    const name = basename(path);
    const contents = readFileSync(path);
    writeFile(join(output, name), contents);
    checksums += `${hash("sha256", contents)}  ${name}\n`;
    console.log(`${join(output, name)} (${(contents.length / 1e6).toFixed(1)} MB)`);
  }
  writeFile(join(output, "SHA256SUMS"), checksums);
}

async function buildPackages(output: string): Promise<void> {
  for (const program of ["tar", "xz"])
    if (!isInstalled(program)) throw new Error(`${program} is needed to build the archive; install it`);
  const warning = bundledNodeWarning(process.versions.node, new Date());
  if (warning !== undefined) console.error(`warning: ${warning}`);
  const builders = [buildArchive];
  if (process.platform === "linux" && isInstalled("dpkg-shlibdeps")) builders.push(buildDeb);
  else console.error("Building only the archive. The .deb needs Debian or Ubuntu with dpkg-dev installed.");

  process.umask(0o022);
  const workspace = mkdtempSync(join(tmpdir(), "sundial-package-"));
  process.once("exit", () => rmSync(workspace, { recursive: true, force: true }));
  process.once("SIGINT", () => process.exit(130));
  const tree = join(workspace, "tree");
  buildTree(tree);
  copyWithChecksums(await Promise.all(builders.map((build) => build(tree))), output);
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
