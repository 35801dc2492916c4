import { readFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { packageFile } from "../../platform/package-files.ts";
import { plain, type Reply } from "./reply.ts";

const PAGE = packageFile("page/");
const { resolve } = createRequire(import.meta.url);
const CHARTS = dirname(resolve("uplot"));
const DIFFERENCES = join(dirname(resolve("diff")), "..", "dist", "diff.min.js");

interface Asset {
  readonly file: string;
  readonly contentType: string;
  readonly maxAgeSeconds?: number;
}

const HTML = "text/html; charset=utf-8";
const CSS = "text/css; charset=utf-8";
const SCRIPT = "text/javascript; charset=utf-8";
const LIBRARY_AGE_SECONDS = 86_400;

const SCRIPTS = [
  "page",
  "charts",
  "resources",
  "clients",
  "elements",
  "freshness",
  "words",
  "keys",
  "api",
  "bytes",
  "name-field",
  "key-list",
  "key-view",
  "key-editor",
  "key-history",
  "key-search",
  "editor-fields",
  "duration",
  "prefix-deletion",
  "deletion-dialog",
  "address",
  "values",
  "json-text",
  "json-layout",
  "holders",
  "leases",
  "live-table",
  "stamps",
  "activity",
  "activity-entry",
  "undo-dialog",
  "types",
  "type-field",
  "document-view",
  "document-editor",
  "document-dialog",
].map((name) => `${name}.js`);

const ASSETS: ReadonlyMap<string, Asset> = new Map([
  ["/", { file: join(PAGE, "index.html"), contentType: HTML }],
  ["/keys", { file: join(PAGE, "keys.html"), contentType: HTML }],
  ["/page.css", { file: join(PAGE, "page.css"), contentType: CSS }],
  ["/keys.css", { file: join(PAGE, "keys.css"), contentType: CSS }],
  ["/diff.js", { file: DIFFERENCES, contentType: SCRIPT }],
  ...SCRIPTS.map((name): [string, Asset] => [`/${name}`, { file: join(PAGE, name), contentType: SCRIPT }]),
  ["/icon.svg", { file: join(PAGE, "icon.svg"), contentType: "image/svg+xml" }],
  [
    "/uplot.js",
    { file: join(CHARTS, "uPlot.iife.min.js"), contentType: SCRIPT, maxAgeSeconds: LIBRARY_AGE_SECONDS },
  ],
  [
    "/uplot.css",
    { file: join(CHARTS, "uPlot.min.css"), contentType: CSS, maxAgeSeconds: LIBRARY_AGE_SECONDS },
  ],
]);

/** A file of the status page. */
export async function assetAt(path: string): Promise<Reply> {
  const asset = ASSETS.get(path);
  if (asset === undefined)
    return plain(404, "not found; the available paths are /, /metrics, /livez and /readyz");
  const { file, contentType, maxAgeSeconds } = asset;
  const headers = maxAgeSeconds === undefined ? {} : { "cache-control": `max-age=${maxAgeSeconds}` };
  return { contentType, headers, body: await readFile(file) };
}

export function openApi(): Promise<Buffer> {
  return readFile(join(PAGE, "..", "idl", "openapi.yaml"));
}
