/**
 * The places that name the repository's URL. The smaller npm packages and the `.deb` take it from `package.json`, so a
 * committed URL is also in the packages that users build from a clone.
 */
import { join } from "node:path";
import { editFile } from "../package-manual.ts";

/** A host name, an optional port and a path, in characters that need no escaping in JSON, TOML or a Debian control file. */
const REPOSITORY_URL = /^https:\/\/[a-z\d-]+(\.[a-z\d-]+)+(:\d+)?(\/[\w~-][\w.~-]*|\/\.[\w~-][\w.~-]*)+$/i;

interface Place {
  /** Matches the entries that `entries` returns, for any URL. */
  readonly pattern: RegExp;
  /** The text that the entries precede. */
  readonly before: string;
  entries(url: string): string;
}

const PLACES: Readonly<Record<string, Place>> = {
  "package.json": {
    pattern: /^ {2}"(repository|homepage|bugs)": (".*"|\{[^}]*\}),\n/gm,
    before: '  "license": ',
    entries: (url) => `  "repository": {
    "type": "git",
    "url": "git+${url}.git"
  },
  "homepage": "${url}",
  "bugs": {
    "url": "${url}/issues"
  },
`,
  },
  "clients/python/pyproject.toml": {
    pattern: /^\[project\.urls\]\n(.+\n)*\n/m,
    before: "[tool.flit.module]",
    entries: (url) => `[project.urls]
Homepage = "${url}"
Repository = "${url}.git"
Issues = "${url}/issues"

`,
  },
};

/**
 * @returns the URL of the repository's web page, without a final `/` or `.git`
 * @throws Error unless `text` is an https URL with a path, and without credentials, a query or a fragment
 */
export function parseRepositoryUrl(text: string): string {
  const url = text.replace(/(\.git)?\/?$/, "");
  if (!REPOSITORY_URL.test(url) || !URL.canParse(url))
    throw new Error(`--repository must have the form https://HOST/OWNER/NAME; got ${JSON.stringify(text)}`);
  return url;
}

/** Returns the text of any file of the repository, without the entries that `setRepository` writes. */
export function withoutRepository(path: string, text: string): string {
  const place = PLACES[path];
  return place === undefined ? text : text.replace(place.pattern, "");
}

/** Writes a URL from `parseRepositoryUrl` into the manifests, and replaces any earlier URL. */
export function setRepository(root: string, url: string): void {
  for (const [path, { before, entries }] of Object.entries(PLACES))
    editFile(join(root, path), (text) => {
      if (!text.includes(before))
        throw new Error(`${path} lacks ${before.trim()}; update tools/release/repository.ts`);
      return withoutRepository(path, text).replace(before, entries(url) + before);
    });
}
