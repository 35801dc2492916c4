/** `npm run system -- baseline COMMIT` records the release at a commit, and makes it the baseline. See ../README.md. */
import { cpSync, mkdirSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { ROOT } from "../../../support/child-programs.ts";
import { succeed } from "../../../support/languages.ts";
import { scratchDirectory } from "../../../support/scratch-directory.ts";
import { pack } from "../archive.ts";
import { recordDependencies } from "../dependencies.ts";
import { BASELINE, Release } from "../release.ts";
import { COMMANDS } from "./commands.ts";
import { uncoveredCommands, uncoveredRoutes } from "./coverage.ts";
import { moveBaseline } from "./move-baseline.ts";
import { REQUESTS } from "./record-http.ts";

/** The parts of a package that no test runs. */
const NOT_KEPT = ["./docs", "./examples", "./README.md", "./CHANGELOG.md"];
const BIOME = join(ROOT, "node_modules", ".bin", "biome");

async function extract(commit: string, directory: string): Promise<void> {
  const archive = join(scratchDirectory(), "source.tar");
  await succeed(["git", "archive", `--output=${archive}`, commit], { cwd: ROOT });
  await succeed(["tar", "-xf", archive], { cwd: directory });
}

async function keepPackage(release: Release, source: string): Promise<void> {
  const packed = scratchDirectory();
  await succeed(["npm", "ci", "--include=dev", "--no-audit", "--no-fund"], { cwd: source });
  await succeed(["npm", "pack", "--ignore-scripts", `--pack-destination=${packed}`], { cwd: source });
  await succeed(["tar", "-xzf", `sundial-kv-${release.version}.tgz`], { cwd: packed });
  mkdirSync(release.kept, { recursive: true });
  await pack(join(packed, "package"), join(release.kept, "package.tar.br"), NOT_KEPT);
}

function keepDrivers(release: Release, source: string): void {
  const drivers = join(source, "test", "system", "clients", "drivers");
  for (const name of readdirSync(drivers).filter((file) => /\.(py|go)$/.test(file)))
    cpSync(join(drivers, name), join(release.kept, "drivers", name));
}

async function requireCoverage(release: Release): Promise<void> {
  const gaps = {
    "keep/commands.ts": await uncoveredCommands(release, COMMANDS),
    "keep/record-http.ts": await uncoveredRoutes(release, REQUESTS),
  };
  const lines = Object.entries(gaps)
    .filter(([, names]) => names.length > 0)
    .map(([file, names]) => `  add to test/system/released/${file}: ${names.join(", ")}`);
  if (lines.length > 0)
    throw new Error(`parts of ${release.version} have no recording:\n${lines.join("\n")}`);
}

async function main([revision, ...rest]: readonly string[]): Promise<void> {
  if (revision === undefined || revision.startsWith("-") || rest.length > 0)
    throw new Error("usage: npm run system -- baseline COMMIT");
  const commit = (
    await succeed(["git", "rev-parse", "--verify", `${revision}^{commit}`], { cwd: ROOT })
  ).trim();
  const source = scratchDirectory();
  await extract(commit, source);
  const version: string = JSON.parse(readFileSync(join(source, "package.json"), "utf8")).version;
  if (version.localeCompare(BASELINE.version, "en", { numeric: true }) <= 0)
    throw new Error(
      `${revision} has the version ${version}; it must be later than the baseline, ${BASELINE.version}`,
    );

  const release = new Release(version);
  console.log(`building ${version}`);
  await keepPackage(release, source);
  recordDependencies(source, release.dependencies);
  keepDrivers(release, source);
  await requireCoverage(release);
  console.log(`recording ${version}`);
  const recorder = fileURLToPath(new URL("./record.ts", import.meta.url));
  await succeed([process.execPath, recorder, version], { cwd: ROOT });
  await succeed([BIOME, "format", "--write", release.kept], { cwd: ROOT });
  // This comes last, so that the tests never see an incomplete recording.
  moveBaseline(ROOT, version, commit);
  console.log(`${version} is the baseline; review and commit the changes`);
}

await main(process.argv.slice(2)).catch((error: Error) => {
  console.error(error.message);
  process.exitCode = 1;
});
