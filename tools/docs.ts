/** `npm run docs [-- serve | build | check]`: installs the site's dependencies, and runs one of its scripts. See site/README.md. */
import { spawnSync } from "node:child_process";

function npm(...args: string[]): void {
  const { status } = spawnSync(process.execPath, [process.env["npm_execpath"]!, "--prefix=site", ...args], {
    stdio: "inherit",
  });
  if (status !== 0) process.exit(status ?? 1);
}

const args = process.argv.slice(2);
const script = args[0] === undefined || args[0].startsWith("-") ? "serve" : args.shift()!;
npm("install", "--no-save", "--no-audit", "--no-fund");
npm("run", script, "--", ...args);
