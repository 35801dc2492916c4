/** `npm run faults -- extremes [options of the simulator]`: extreme clients in each seed, and servers whose sizes are scaled down. */
import { spawnSync } from "node:child_process";
import { Bundles } from "../../../support/bundle.ts";
import { BUNDLE_FLAGS } from "../../../support/loader-flags.ts";
import { SCALED_DOWN } from "./scaled-down.ts";

const SIMULATOR = "test/faults/simulation/main.ts";

const bundles = await Bundles.build([SIMULATOR], ...SCALED_DOWN);
const args = [...BUNDLE_FLAGS, bundles.pathOf(SIMULATOR), "--extreme", ...process.argv.slice(2)];
process.exitCode = spawnSync(process.execPath, args, { stdio: "inherit" }).status ?? 1;
