/** The steps that `npm run package` and `npm run release` share. */
import { spawnSync } from "node:child_process";
import { hash } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { buildArchive } from "./archive.ts";
import { buildDeb } from "./deb.ts";
import { writeFile } from "./files.ts";
import { dependencyList } from "./licences.ts";
import { bundledNodeWarning } from "./node-release.ts";
import { APPLICATION, buildTree } from "./tree.ts";

function isInstalled(program: string): boolean {
  return spawnSync(program, ["--version"]).status === 0;
}

/** Creates a directory that is removed when the process exits. */
export function temporaryWorkspace(): string {
  const workspace = mkdtempSync(join(tmpdir(), "sundial-package-"));
  process.once("exit", () => rmSync(workspace, { recursive: true, force: true }));
  process.once("SIGINT", () => process.exit(130));
  return workspace;
}

/**
 * Builds the archive and the Debian package for this platform, and the list of the dependencies that they bundle.
 * @returns the paths of these files, in `workspace`
 */
export async function buildStandalonePackages(workspace: string): Promise<string[]> {
  for (const program of ["tar", "xz"])
    if (!isInstalled(program)) throw new Error(`${program} is needed to build the archive; install it`);
  const warning = bundledNodeWarning(process.versions.node, new Date());
  if (warning !== undefined) console.error(`warning: ${warning}`);
  const builders = [buildArchive];
  if (process.platform === "linux" && isInstalled("dpkg-shlibdeps")) builders.push(buildDeb);
  else console.error("Building only the archive. The .deb needs Debian or Ubuntu with dpkg-dev installed.");

  process.umask(0o022);
  const tree = join(workspace, "tree");
  buildTree(tree);
  const list = join(workspace, "DEPENDENCIES.txt");
  writeFile(list, dependencyList(join(tree, APPLICATION)));
  return [list, ...(await Promise.all(builders.map((build) => build(tree))))];
}

export function copyWithChecksums(paths: readonly string[], output: string): void {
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
