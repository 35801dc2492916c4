/** The two builds that this folder compares. By default, they are the latest release and this checkout. */
import { resolve } from "node:path";
import { ROOT } from "../../support/child-programs.ts";
import { BASELINE, COMMITS, RELEASED, type Release } from "../released/release.ts";

/** The release whose programs must keep working. `SUNDIAL_RELEASE` selects an earlier one. */
export const RELEASE: Release = releaseNamed(process.env["SUNDIAL_RELEASE"] ?? BASELINE.version);

export const RELEASE_COMMIT: string = COMMITS[RELEASE.version]!;

/** The built checkout that is checked. `SUNDIAL_BUILD` selects another one. */
export const BUILD: string = resolve(process.env["SUNDIAL_BUILD"] ?? ROOT);

function releaseNamed(version: string): Release {
  const release = RELEASED.find((one) => one.version === version);
  if (release === undefined)
    throw new Error(`release ${version} is not in test/system/released/releases.json`);
  return release;
}
