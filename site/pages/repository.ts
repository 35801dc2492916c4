/**
 * Copies the manual to the site, with everything that it links to. The site knows no address of the repository, so a
 * linked source file or folder becomes a page too.
 */
import { execFileSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join, posix } from "node:path";
import { ROOT } from "../../tools/manifest.ts";
import { mapLinks } from "../../tools/package-manual.ts";
import { linkEntryPoints } from "./api-index.ts";
import { API_INDEX, LISTING_HEADER, pageOfMarkdown, readSource, writePage } from "./paths.ts";

const IMAGE = /\.(?:png|svg|jpg|gif)$/;
const COMMENT_LINE = /^<!--.*-->\n/gm;

/** The syntax highlighting for each file extension. Other files are shown as plain text. */
const LANGUAGES: Readonly<Record<string, string>> = {
  ".c": "c",
  ".go": "go",
  ".java": "java",
  ".mjs": "js",
  ".py": "python",
  ".sh": "sh",
  ".ts": "ts",
  ".x": "c",
  ".yaml": "yaml",
};

function isFolder(path: string): boolean {
  return statSync(join(ROOT, path)).isDirectory();
}

/** Returns the README of a folder that has one, as a code host shows it. */
function shownFor(path: string): string {
  const readme = posix.join(path, "README.md");
  return existsSync(join(ROOT, readme)) ? readme : path;
}

function pageOf(path: string): string {
  if (isFolder(path)) return `${path}/index.md`;
  if (IMAGE.test(path)) return path;
  return path.endsWith(".md") ? pageOfMarkdown(path) : `${path}.md`;
}

/** Lists only the files that git tracks, so that a local key or a build's output is never published. */
function folderListing(folder: string): string {
  const files = execFileSync("git", ["ls-files"], { cwd: join(ROOT, folder), encoding: "utf8" });
  const items = files
    .split("\n")
    .filter((name) => name !== "")
    .map((name) => `- [\`${name}\`](${name})\n`);
  return `${LISTING_HEADER}# \`${folder}/\`\n\n${items.join("")}`;
}

function sourceListing(path: string): string {
  const text = readSource(path);
  let fence = "```";
  while (text.includes(fence)) fence += "`";
  const language = LANGUAGES[posix.extname(path)] ?? "text";
  return `${LISTING_HEADER}# \`${path}\`\n\n${fence}${language}\n${text.trimEnd()}\n${fence}\n`;
}

/** @param found  receives the path of each link's target */
function contentOf(path: string, found: Set<string>): string | Buffer {
  const folder = posix.dirname(pageOf(path));
  const linkToPage = (link: string): string => {
    const target = posix.join(folder, link).replace(/\/$/, "");
    if (!existsSync(join(ROOT, target))) throw new Error(`${path} links to ${link}, which does not exist`);
    const shown = shownFor(target);
    found.add(shown);
    return `./${posix.relative(folder, pageOf(shown))}`;
  };
  if (isFolder(path)) return mapLinks(folderListing(path), linkToPage);
  if (IMAGE.test(path)) return readFileSync(join(ROOT, path));
  if (!path.endsWith(".md")) return sourceListing(path);
  const text = mapLinks(readSource(path).replace(COMMENT_LINE, ""), linkToPage);
  return path === API_INDEX ? linkEntryPoints(text) : text;
}

/** Returns the absolute paths of the files that the pages were made from. */
export function writeRepositoryPages(): string[] {
  const manual = readdirSync(join(ROOT, "docs"), { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".md"))
    .map((name) => `docs/${name.replaceAll("\\", "/")}`);
  const paths = new Set(["README.md", ...manual]);
  // The loop also visits the paths that it adds.
  for (const path of paths) writePage(pageOf(path), contentOf(path, paths));
  return [...paths].filter((path) => !isFolder(path)).map((path) => join(ROOT, path));
}
