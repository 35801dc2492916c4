/** The places that name the product's version. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const NUMBER = /(?:0|[1-9]\d*)\.(?:0|[1-9]\d*)\.(?:0|[1-9]\d*)/.source;
const GO_VERSION_FILE = "clients/go/VERSION";

/** For each file, a pattern for the text that directly precedes the version. */
const PLACES: Readonly<Record<string, RegExp>> = {
  "package.json": /"name": "sundial-kv",\s+"version": "/,
  "package-lock.json": /"name": "sundial-kv",\s+"version": "/,
  "src/base/version.ts": /VERSION = "/,
  "clients/python/pyproject.toml": /\nversion = "/,
  "ops/kubernetes.yaml": /image: sundial:/,
  "ops/kubernetes-backup.yaml": /image: sundial:/,
  "docs/operations/installation.md": /sundial-kv[-_]/,
  "docs/operations/deployment.md": /sundial-kv[-_]/,
  "docs/operations/monitoring.md": / MB {2}/,
};

export const VERSIONED_FILES: readonly string[] = Object.keys(PLACES);

function patternFor(path: string): RegExp {
  return new RegExp(`(?<=${PLACES[path]!.source})${NUMBER}`, "g");
}

/** Returns each version that one of the `VERSIONED_FILES` names. */
export function versionsIn(root: string, path: string): string[] {
  return readFileSync(join(root, path), "utf8").match(patternFor(path)) ?? [];
}

/**
 * Accepts the current version too, so that a release that has failed can be repeated.
 * @throws Error unless `version` has the form MAJOR.MINOR.PATCH, and is not below `current`
 */
export function checkVersion(version: string, current: string): void {
  if (!new RegExp(`^${NUMBER}$`).test(version))
    throw new Error(`the version must have the form 1.2.3; got ${JSON.stringify(version)}`);
  if (version.localeCompare(current, "en", { numeric: true }) < 0)
    throw new Error(`the version must not be below the current version ${current}; got ${version}`);
}

/**
 * The Go module has its own version. From major version 2 on, Go would require another path, and so a change to every import.
 * @throws Error unless that version has the form 1.MINOR.PATCH
 */
export function goModuleVersion(root: string): string {
  const version = readFileSync(join(root, GO_VERSION_FILE), "utf8").trim();
  if (!new RegExp(`^(?=1\\.)${NUMBER}$`).test(version))
    throw new Error(
      `${GO_VERSION_FILE} must have the form 1.MINOR.PATCH, so that the module keeps its path; got ${JSON.stringify(version)}`,
    );
  return version;
}

/** Returns the text of one of the `VERSIONED_FILES` with another version. */
export function withVersion(path: string, text: string, version: string): string {
  return text.replace(patternFor(path), version);
}

/** @throws Error, before it changes anything, if a file no longer names the version in the expected place */
export function setVersion(root: string, version: string): void {
  for (const path of VERSIONED_FILES)
    if (versionsIn(root, path).length === 0)
      throw new Error(`${path} names no version; update tools/release/version.ts`);
  for (const path of VERSIONED_FILES) {
    const file = join(root, path);
    writeFileSync(file, withVersion(path, readFileSync(file, "utf8"), version));
  }
}
