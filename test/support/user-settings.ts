/**
 * Keeps the user's settings away from the tests. A variable or a context can name a real cluster and its certificates, or
 * change what a program prints. So only the variables that are listed here stay.
 */
import { join } from "node:path";
import { ROOT } from "./child-programs.ts";
import { scratchDirectory } from "./scratch-directory.ts";

const KEPT: readonly RegExp[] = [
  // The system.
  /^(PATH|HOME|USER|LOGNAME|TMPDIR|XDG_CACHE_HOME|XDG_DATA_HOME|LD_LIBRARY_PATH|CI)$/,
  // The locations of compilers and interpreters.
  /^(GO[A-Z]+|JAVA_HOME|PKG_CONFIG_PATH|ESBUILD_BINARY_PATH|(ASDF|CGO|MAMBA|MISE|NIX|NODENV|PYENV|VOLTA)_\w+)$/,
  // The options of the tests themselves.
  /^SUNDIAL_(ALL|SEED|ENGINE|ETCD|PYTHON|KILLS|ROUNDS|SCENARIOS|TEST_\w+)$/,
  /^SUNDIAL_(SHOW_TASKS|DEB|DEBIAN|REAL_TIME|NODE_LICENCE)$/,
  /^(RAFT_SEEDS?|UPDATE|UPDATE_GOLDEN|FSX_OPERATIONS|DEBEMAIL|DEBFULLNAME|DPKG_DEB_\w+)$/,
];

/** The way to the package registries, from which some system tests install. */
const FOR_REGISTRIES =
  /^((npm_config|pip|corepack)_\w+|(https?|no)_proxy|SSL_CERT_(FILE|DIR)|\w+_CA_(BUNDLE|CERTS)|GIT_SSL_CAINFO)$/i;

/** Removes the user's settings from an environment, which is this process's by default. */
export function isolateEnvironment(environment: NodeJS.ProcessEnv = process.env): void {
  for (const name of Object.keys(environment))
    if (![...KEPT, FOR_REGISTRIES].some((pattern) => pattern.test(name))) delete environment[name];
  const noProxy = environment["no_proxy"] ?? environment["NO_PROXY"];
  Object.assign(environment, {
    LANG: process.platform === "darwin" ? "en_US.UTF-8" : "C.UTF-8",
    TZ: "UTC",
    no_proxy: ["localhost", "127.0.0.1", "::1", noProxy].filter(Boolean).join(),
    // The contexts and the shell's history would otherwise be those below HOME.
    SUNDIAL_CONFIG: join(ROOT, "test", "support", "no-contexts.json"),
    XDG_STATE_HOME: scratchDirectory(),
  });
}
