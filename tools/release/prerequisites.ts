/** What a release needs from the machine. It is checked first, so that the command does not fail after minutes of work. */
import { spawnSync } from "node:child_process";
import { bundledNodeWarning } from "../package/node-release.ts";
import { requireSelfContainedNode } from "../package/tree.ts";

/** For each Debian package, a command that succeeds if it is installed. */
const PROGRAMS: Readonly<Record<string, readonly string[]>> = {
  "xz-utils": ["xz", "--version"],
  "dpkg-dev": ["dpkg-shlibdeps", "--version"],
  debootstrap: ["debootstrap", "--version"],
  iproute2: ["ip", "-V"],
  "python3-pip": ["python3", "-m", "pip", "--version"],
  "golang-go (1.27 or later)": ["go", "list", "encoding/json/v2"],
};

export function requireReleaseMachine(): void {
  if (process.platform !== "linux" || process.getuid?.() !== 0)
    throw new Error("run it as root on Debian or Ubuntu, because it installs the .deb in a minimal Debian");
  const warning = bundledNodeWarning(process.versions.node, new Date());
  if (warning !== undefined) throw new Error(warning);
  requireSelfContainedNode();
  const missing = Object.entries(PROGRAMS)
    .filter(([, [program, ...args]]) => spawnSync(program!, args).status !== 0)
    .map(([name]) => name);
  if (missing.length > 0) throw new Error(`install ${missing.join(", ")}`);
}
