import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { MANIFEST } from "../manifest.ts";
import { copyFiles, listedFiles } from "./listed-files.ts";

/**
 * Runs `npm pack` on the current build. It packs a copy without scripts, because some versions of npm rebuild the
 * package even with `--ignore-scripts`.
 * @returns the path of the packed file in `destination`
 */
export function packCurrentBuild(destination: string): string {
  const copy = mkdtempSync(join(destination, "packing-"));
  try {
    copyFiles(listedFiles(), copy);
    writeFileSync(join(copy, "package.json"), JSON.stringify({ ...MANIFEST, scripts: {} }, null, 2));
    const args = ["pack", "--loglevel=error", "--pack-destination", destination];
    return join(destination, execFileSync("npm", args, { cwd: copy, encoding: "utf8" }).trim());
  } finally {
    rmSync(copy, { recursive: true });
  }
}
