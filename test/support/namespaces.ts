/**
 * Tests that need ports, mounts or process groups of their own run in namespaces (unshare(1)): the network has only
 * a loopback device, what is mounted disappears with the test, and when the test ends, however it does, the kernel
 * ends every process that it left behind.
 */
import { spawnSync } from "node:child_process";

const INSIDE = "SUNDIAL_TEST_NAMESPACES";
const NAMESPACES = ["--mount", "--net", "--pid", "--fork", "--mount-proc", "--kill-child"];
/** As root, or else as root of a user namespace, where the system lets anyone make one. */
const WAYS = [NAMESPACES, ["--map-root-user", ...NAMESPACES]];

/** Why a test that needs namespaces cannot run here; with `CI=true` that is a failure. */
export const NO_NAMESPACES =
  "this machine does not let the test make namespaces: it takes root, or unprivileged user namespaces";

/**
 * Runs the calling program again in namespaces of its own, and returns only there: this process ends with
 * the exit code of that run.
 *
 * @returns for `testThatNeeds`, why there can be no namespaces; undefined: this is the run in them
 */
export function enterNamespaces(): string | undefined {
  if (process.env[INSIDE] !== undefined) {
    spawnSync("ip", ["link", "set", "lo", "up"], { stdio: "inherit" });
    return undefined;
  }
  const way = WAYS.find(
    (flags) => spawnSync("unshare", [...flags, "ip", "link", "set", "lo", "up"]).status === 0,
  );
  if (way === undefined) return NO_NAMESPACES;
  // Ctrl-C is for the run inside: if unshare or this process ended by it, that one could not tidy up.
  process.on("SIGINT", () => {});
  const node = [process.execPath, ...process.execArgv, ...process.argv.slice(1)];
  const inside = ["unshare", ...way, "env", "--default-signal=INT", ...node];
  const { status } = spawnSync("env", ["--ignore-signal=INT", "setpriv", "--pdeathsig", "KILL", ...inside], {
    env: { ...process.env, [INSIDE]: "yes" },
    stdio: "inherit",
  });
  process.exit(status ?? 1);
}
