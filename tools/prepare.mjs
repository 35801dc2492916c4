/**
 * The `prepare` script, which npm runs in a clone before it installs, links or packs it. It leaves a current build
 * untouched. This file is plain JavaScript because a global installation runs it without
 * installing the development dependencies first.
 */
import "../bin/require-node.mjs";
import { execSync, spawnSync } from "node:child_process";
import {
  copyFileSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  realpathSync,
  renameSync,
  rmSync,
  unlinkSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { isBuildCurrent } from "./build/stamp.mjs";

const NAME = "sundial-kv";
const INSTALL = "npm ci --global=false --location=project --ignore-scripts --no-audit --no-fund";

/** Returns the path at which npm has installed a link to its own temporary clone, if it has done so. */
function temporaryLink() {
  const prefix = process.env.npm_config_global_prefix;
  if (prefix === undefined || process.env._PACOTE_NO_PREPARE_ === undefined) return undefined;
  const path = join(prefix, process.platform === "win32" ? "" : "lib", "node_modules", NAME);
  const isLink = existsSync(path) && lstatSync(path).isSymbolicLink();
  return isLink && realpathSync(path) === realpathSync(".") ? path : undefined;
}

/** Replaces the link with the directory that npm moved aside to make room for it. */
function restoreDirectory(path) {
  const movedAside = readdirSync(dirname(path)).find((name) => new RegExp(`^\\.${NAME}-\\w{8}$`).test(name));
  unlinkSync(path);
  if (movedAside === undefined) mkdirSync(path);
  else renameSync(join(dirname(path), movedAside), path);
}

/** npm was unpacking the dependencies when it moved their directory, so they may be incomplete. */
function reinstallDependencies(path) {
  const manifests = ["package.json", "package-lock.json"];
  for (const name of manifests) copyFileSync(name, join(path, name));
  // The environment includes the development dependencies, which would take precedence over --omit.
  execSync(`${INSTALL} --include=optional --omit=dev`, { cwd: path, stdio: "inherit" });
  for (const name of manifests) rmSync(join(path, name));
}

function build() {
  // Unlike execSync, this adds no stack trace to the build's own message.
  const { status } = spawnSync("npm run --silent build", { shell: true, stdio: "inherit" });
  process.exitCode = status ?? 1;
}

const link = temporaryLink();
if (link !== undefined) restoreDirectory(link);
else if (isBuildCurrent()) process.exit(0);

const isGlobal = process.env.npm_config_global === "true" || process.env.npm_config_location === "global";
if (isGlobal && !existsSync("node_modules/typescript"))
  execSync(`${INSTALL} --include=dev`, { stdio: "inherit" });

// After a repair, npm runs this script again to build the package.
if (link === undefined) build();
else reinstallDependencies(link);
