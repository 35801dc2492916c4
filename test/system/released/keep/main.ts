/**
 * Keeps a release for the tests, from the file that `npm pack` made of it: `npm run keep-release -- VERSION FILE.tgz`.
 * See ../README.md.
 */
import { cpSync, mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT, run } from "../../../support/child-programs.ts";
import { enterNamespaces } from "../../../support/namespaces.ts";
import { seatsFrom9001, withCluster } from "../../../support/real-cluster.ts";
import { scratchDirectory } from "../../../support/scratch-directory.ts";
import { pack } from "../archive.ts";
import { Release, VERSION_NAME } from "../release.ts";
import { converse } from "../transcript.ts";
import { COMMANDS } from "./commands.ts";
import { recordBroken } from "./record-broken.ts";
import { recordData } from "./record-data.ts";
import { recordFiles } from "./record-files.ts";
import { recordGateway } from "./record-gateway.ts";
import { recordHttp } from "./record-http.ts";
import { recordUpgraded, recordUsed } from "./record-used.ts";

/** What nobody runs. */
const NOT_KEPT = ["./docs", "./examples", "./README.md", "./CHANGELOG.md"];

const DRIVERS = join(ROOT, "test", "system", "clients", "drivers");
const BIOME = join(ROOT, "node_modules", ".bin", "biome");

async function keepPackage(release: Release, tarball: string): Promise<void> {
  const directory = scratchDirectory();
  const { code, stderr } = await run(["tar", "-xzf", tarball, "-C", directory]);
  if (code !== 0) throw new Error(`${tarball} is no package: ${stderr}`);
  rmSync(join(release.kept, "data"), { recursive: true, force: true });
  mkdirSync(join(release.kept, "data"), { recursive: true });
  await pack(join(directory, "package"), join(release.kept, "package.tar.br"), NOT_KEPT);
}

/** What its `kv_client` says to its own servers. */
async function recordTranscript(release: Release): Promise<void> {
  const executable = await release.program("kv_server");
  const kvClient = await release.program("kv_client");
  await withCluster({ executable, seats: seatsFrom9001() }, async (cluster) => {
    const exchanges = await converse(cluster, kvClient, COMMANDS);
    writeFileSync(release.transcriptFile, JSON.stringify(exchanges));
  });
}

async function main([version = "", tarball, ...rest]: readonly string[]): Promise<void> {
  if (!VERSION_NAME.test(version) || tarball === undefined || rest.length > 0)
    throw new Error("usage: npm run keep-release -- VERSION FILE.tgz");
  const release = new Release(version);
  await keepPackage(release, tarball);
  await recordData(release, join(release.kept, "data"));
  await recordUsed(release, join(release.kept, "data"));
  await recordUpgraded(release, join(release.kept, "data"));
  await recordGateway(release);
  await recordBroken(release);
  await recordTranscript(release);
  await recordFiles(release);
  await recordHttp(release);
  for (const name of readdirSync(DRIVERS).filter((file) => /\.(py|go)$/.test(file)))
    cpSync(join(DRIVERS, name), join(release.kept, "drivers", name));
  const { code, stdout } = await run([BIOME, "format", "--write", release.kept]);
  if (code !== 0) throw new Error(stdout);
  console.log(`${release.version} is kept in ${release.kept}`);
}

const lack = enterNamespaces();
if (lack !== undefined) throw new Error(lack);
await main(process.argv.slice(2));
