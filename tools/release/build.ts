/** Builds every file of a release from `dist/`, into the directory that its argument names. */
import { execFileSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { packClient } from "../client-package.ts";
import { buildStandalonePackages, copyWithChecksums, temporaryWorkspace } from "../package/build.ts";
import { copyFiles, listedFilesAt } from "../package/listed-files.ts";
import { packCurrentBuild } from "../package/packed-file.ts";
import { packToolkit } from "../toolkit-package.ts";

function buildWheel(workspace: string): string {
  copyFiles(listedFilesAt(["clients/python"]), workspace);
  const directory = join(workspace, "wheel");
  const pip = ["-m", "pip", "--quiet", "--disable-pip-version-check"];
  const args = [...pip, "wheel", "--no-deps", "--wheel-dir", directory, join(workspace, "clients/python")];
  execFileSync("python3", args, { stdio: "inherit" });
  return join(directory, readdirSync(directory)[0]!);
}

const workspace = temporaryWorkspace();
const files = [
  packCurrentBuild(workspace),
  packClient(workspace),
  packToolkit(workspace),
  buildWheel(workspace),
  ...(await buildStandalonePackages(workspace)),
];
copyWithChecksums(files, process.argv[2]!);
