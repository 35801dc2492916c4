/** Collects the licences of everything in the archive and the Debian package. */
import { existsSync, readFileSync } from "node:fs";
import { basename, dirname, join, relative } from "node:path";
import { MANIFEST } from "../manifest.ts";
import { filesUnder } from "./files.ts";

const LICENCE_FILE = /^(licen[cs]e|copying|copyright|notice)/i;

function section(title: string, text: string): string {
  const rule = "=".repeat(80);
  return `${rule}\n${title}\n${rule}\n\n${text.trim()}\n`;
}

/** Returns the licence of the running Node.js, which also covers the libraries that are linked into it. */
function nodeLicence(): string {
  const prefix = dirname(dirname(process.execPath));
  const named = process.env["SUNDIAL_NODE_LICENCE"];
  const paths = named
    ? [named]
    : ["share/doc/nodejs/LICENSE", "share/doc/nodejs/copyright", "LICENSE"].map((path) => join(prefix, path));
  const texts = paths.filter(existsSync).map((path) => readFileSync(path, "utf8"));
  const licence = texts.find((text) => text.includes("Node.js"));
  if (licence === undefined)
    throw new Error(
      `the licence of Node.js is not in ${paths.join(" or ")}; set SUNDIAL_NODE_LICENCE to the LICENSE file of Node.js ${process.versions.node}`,
    );
  return licence;
}

/** Includes the licences in subdirectories, because a package can contain other projects, as lmdb contains LZ4. */
function packageSection(directory: string): string {
  const { name, version, license, author } = JSON.parse(
    readFileSync(join(directory, "package.json"), "utf8"),
  );
  const texts = filesUnder(directory)
    .map((path) => relative(directory, path))
    .filter((path) => LICENCE_FILE.test(basename(path)) && !path.startsWith("node_modules/"))
    .map((path) => `${path}:\n\n${readFileSync(join(directory, path), "utf8").trim()}`);
  if (texts.length === 0) {
    if (license === undefined) throw new Error(`${name} has no licence, so it cannot be distributed`);
    texts.push(`This package has no licence file. Its package.json declares the ${license} licence.`);
    if (author !== undefined) texts.push(`Author: ${author.name ?? author}`);
  }
  return section(`${name} ${version}`, texts.join("\n\n"));
}

function dependencyDirectories(application: string): string[] {
  const installed = JSON.parse(readFileSync(join(application, "node_modules/.package-lock.json"), "utf8"));
  return Object.keys(installed.packages).map((path) => join(application, path));
}

/** @param application  a directory that contains the package and its installed dependencies */
export function licencesOf(application: string): string {
  return [
    section("Sundial", readFileSync(join(application, "LICENSE"), "utf8")),
    section(`Node.js ${process.versions.node}`, nodeLicence()),
    ...dependencyDirectories(application).map(packageSection),
  ].join("\n");
}

/** Lists the name, version and declared licence of each bundled dependency, separated by tabs. */
export function dependencyList(application: string): string {
  const packages = dependencyDirectories(application).map((directory) => {
    const { name, version, license } = JSON.parse(readFileSync(join(directory, "package.json"), "utf8"));
    return `${name}\t${version}\t${license ?? "see its licence file"}`;
  });
  return `# The archive and the Debian package of ${MANIFEST.name} ${MANIFEST.version} bundle these dependencies. Their licence texts, and those
# of the libraries that are linked into Node.js and lmdb, are in share/doc/${MANIFEST.name}/copyright.
# The programs in the npm packages bundle only commander, @exodus/bytes and yaml. The client libraries bundle nothing.
Node.js\t${process.versions.node}\tMIT
${packages.join("\n")}
`;
}
