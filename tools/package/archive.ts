import { execFile, execFileSync } from "node:child_process";
import { dirname, join, relative } from "node:path";
import { promisify } from "node:util";
import { MANIFEST } from "../manifest.ts";
import { entriesAt, writeFile } from "./files.ts";
import { applySourceDate } from "./source-date.ts";
import { APPLICATION } from "./tree.ts";

/** The launcher works wherever the archive is unpacked, and through a symbolic link. */
function launcher(program: string): string {
  return `#!/bin/sh
launcher=$(command -p readlink -f -- "$0") || exit
application=\${launcher%/*/*}/${APPLICATION}
exec "$application/node" "$application/${program}" "$@"
`;
}

/**
 * Builds the archive from a copy of `tree`, which it makes next to the original.
 * @returns the path of the archive
 */
export async function buildArchive(tree: string): Promise<string> {
  const name = `${MANIFEST.name}-${MANIFEST.version}-${process.platform}-${process.arch}`;
  const root = join(dirname(tree), name);
  execFileSync("cp", ["-a", tree, root]);
  for (const [command, program] of Object.entries(MANIFEST.bin))
    writeFile(join(root, "bin", command), launcher(program), 0o755);
  // macOS has BSD tar, whose options differ from those of GNU tar.
  const owner = process.platform === "darwin" ? ["--uid=0", "--gid=0"] : ["--owner=0", "--group=0"];
  applySourceDate(root);
  // tar itself would add the files in the file system's order.
  const cwd = dirname(root);
  const input = entriesAt(root)
    .map((path) => `${relative(cwd, path)}\0`)
    .join("");
  const fromInput = ["--no-recursion", "--null", "-T", "-"];
  execFileSync("tar", ["-cf", `${root}.tar`, ...owner, "--numeric-owner", ...fromInput], { cwd, input });
  // Node.js is most of the archive. A filter for machine code and one stream with a large window save 5%.
  const filter = process.arch === "x64" ? ["--x86"] : [];
  await promisify(execFile)("xz", ["--threads=1", ...filter, "--lzma2=preset=8", `${root}.tar`]);
  return `${root}.tar.xz`;
}
