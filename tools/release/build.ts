/** Builds every file of a release from `dist/`, into the directory that its argument names. */
import { execFileSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { packClient } from "../client-package.ts";
import { buildStandalonePackages, copyWithChecksums, temporaryWorkspace } from "../package/build.ts";
import { copyFiles, listedFilesAt } from "../package/listed-files.ts";
import { packCurrentBuild } from "../package/packed-file.ts";
import { environmentWithSourceDate } from "../package/source-date.ts";
import { packToolkit } from "../toolkit-package.ts";

/** A wheel names the version of the program that built it, so that version is fixed. */
const WHEEL_BUILDER = "flit_core==4.2.0";

function buildWheel(workspace: string): string {
  copyFiles(listedFilesAt(["clients/python"]), workspace);
  const directory = join(workspace, "wheel");
  const pip = ["-m", "pip", "--quiet", "--disable-pip-version-check"];
  const builder = join(workspace, "wheel-builder");
  execFileSync("python3", [...pip, "install", "--target", builder, WHEEL_BUILDER], { stdio: "pipe" });
  execFileSync(
    "python3",
    ["-m", "flit_core.wheel", "--outdir", directory, join(workspace, "clients/python")],
    {
      env: { ...environmentWithSourceDate(), PYTHONPATH: builder },
    },
  );
  return join(directory, readdirSync(directory)[0]!);
}

process.umask(0o022);
const workspace = temporaryWorkspace();
const files = [
  packCurrentBuild(workspace),
  packClient(workspace),
  packToolkit(workspace),
  buildWheel(workspace),
  ...(await buildStandalonePackages(workspace)),
];
copyWithChecksums(files, process.argv[2]!);
