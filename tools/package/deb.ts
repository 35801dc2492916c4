import { execFile, execFileSync } from "node:child_process";
import { hash } from "node:crypto";
import { lstatSync, mkdirSync, readFileSync, symlinkSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { promisify } from "node:util";
import { MANIFEST, ROOT } from "../manifest.ts";
import { entriesAt, filesUnder, writeFile } from "./files.ts";
import { applySourceDate, environmentWithSourceDate } from "./source-date.ts";
import { APPLICATION } from "./tree.ts";

const TEMPLATES = join(ROOT, "tools/package/debian");
const UNITS = ["sundial.service", "sundial-backup.service", "sundial-backup.timer"];

/** The programs name the bundled Node.js directly, because its path is fixed. */
function addPrograms(root: string): void {
  mkdirSync(join(root, "usr/bin"));
  for (const [command, program] of Object.entries(MANIFEST.bin)) {
    const path = join(root, "usr", APPLICATION, program);
    writeFile(path, readFileSync(path, "utf8").replace(/^#!.*/, `#!/usr/${APPLICATION}/node`));
    symlinkSync(join("..", APPLICATION, program), join(root, "usr/bin", command));
  }
}

/**
 * Adds the units and the maintainer scripts. `server.env` is not a conffile, because dpkg would interrupt an upgrade with a
 * question whenever its example has changed. `postinst` creates it instead.
 */
function addServices(root: string): void {
  for (const name of UNITS) {
    const unit = readFileSync(join(ROOT, "ops", name), "utf8");
    // An installation made with npm could come first in the PATH.
    writeFile(join(root, "usr/lib/systemd/system", name), unit.replace("/usr/bin/env ", "/usr/bin/"));
  }
  for (const script of ["postinst", "prerm", "postrm"])
    writeFile(join(root, "DEBIAN", script), readFileSync(join(TEMPLATES, script)), 0o755);
}

/** Returns the packages that provide the system libraries used by Node.js and the native modules. */
function libraryDependencies(root: string): string {
  const binaries = filesUnder(join(root, "usr", APPLICATION)).filter((path) => /[./]node$/.test(path));
  // dpkg-shlibdeps expects to run in a source package.
  const cwd = dirname(root);
  writeFile(join(cwd, "debian/control"), `Source: ${MANIFEST.name}\n`);
  // Search the distribution's libraries first. A separately installed compiler has copies that belong to no package.
  const triplet = execFileSync("dpkg-architecture", ["-qDEB_HOST_MULTIARCH"], { encoding: "utf8" }).trim();
  const output = execFileSync(
    "dpkg-shlibdeps",
    ["-O", "--warnings=0", `-l/usr/lib/${triplet}`, ...binaries],
    {
      cwd,
      encoding: "utf8",
    },
  );
  return output.trim().replace("shlibs:Depends=", "");
}

/** Counts as Debian's policy does, so that the result does not depend on the file system. */
function installedKib(root: string): number {
  const entries = entriesAt(join(root, "usr")).map((path) => lstatSync(path));
  return entries.reduce((sum, entry) => sum + (entry.isDirectory() ? 1 : Math.ceil(entry.size / 1024)), 0);
}

function controlFile(root: string, version: string, architecture: string): string {
  const homepage = MANIFEST.homepage === undefined ? "" : `Homepage: ${MANIFEST.homepage}\n`;
  return `Package: ${MANIFEST.name}
Version: ${version}
Architecture: ${architecture}
Maintainer: ${process.env["DEBFULLNAME"] ?? "Sundial"} <${process.env["DEBEMAIL"] ?? "root@localhost"}>
Installed-Size: ${installedKib(root)}
Depends: ${libraryDependencies(root)}, init-system-helpers, passwd
Section: database
Priority: optional
${homepage}Description: replicated key-value store that speaks Sun RPC
 Sundial is a strongly consistent store with transactions, watches, leases and
 locks. This package contains the server, the command line client and the RPC
 tools, with a private copy of Node.js ${process.versions.node}.
`;
}

/**
 * Builds the Debian package from a copy of `tree`, which it makes next to the original.
 * @returns the path of the package
 */
export async function buildDeb(tree: string): Promise<string> {
  const architecture = execFileSync("dpkg", ["--print-architecture"], { encoding: "utf8" }).trim();
  // A tilde makes dpkg sort a prerelease before the release.
  const version = MANIFEST.version.replace("-", "~");
  const root = join(dirname(tree), `${MANIFEST.name}_${version}_${architecture}`);
  mkdirSync(root);
  execFileSync("cp", ["-a", tree, join(root, "usr")]);
  addPrograms(root);
  addServices(root);
  const sums = filesUnder(join(root, "usr")).map(
    (path) => `${hash("md5", readFileSync(path))}  ${relative(root, path)}\n`,
  );
  writeFile(join(root, "DEBIAN/md5sums"), sums.join(""));
  writeFile(join(root, "DEBIAN/control"), controlFile(root, version, architecture));
  applySourceDate(root);
  await promisify(execFile)("dpkg-deb", ["--root-owner-group", "-Zxz", "--build", root], {
    env: environmentWithSourceDate(),
  });
  return `${root}.deb`;
}
