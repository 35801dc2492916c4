/** The two builds that this folder compares. By default, they are the latest release and this checkout. */
import { resolve } from "node:path";
import { ROOT } from "../../support/child-programs.ts";
import { RELEASED, type Release } from "../released/release.ts";

const COMMITS: Readonly<Record<string, string>> = { "0.4.0": "881a863", "0.5.0": "2b8fc165" };

/** The release whose programs must keep working. `SUNDIAL_RELEASE` selects an earlier one. */
export const RELEASE: Release = releaseNamed(process.env["SUNDIAL_RELEASE"] ?? RELEASED.at(-1)!.version);

export const RELEASE_COMMIT: string = COMMITS[RELEASE.version]!;

/** The built checkout that is checked. `SUNDIAL_BUILD` selects another one. */
export const BUILD: string = resolve(process.env["SUNDIAL_BUILD"] ?? ROOT);

function releaseNamed(version: string): Release {
  const release = RELEASED.find((one) => one.version === version);
  if (release === undefined || !(version in COMMITS))
    throw new Error(`release ${version} needs a folder in test/system/released and a commit in compared.ts`);
  return release;
}
