/** The site that `npm run docs -- build` has written, and a plain web server for it. */
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { extname, join } from "node:path";
import { HTML } from "../pages/paths.ts";

const CONTENT_TYPES: Readonly<Record<string, string>> = {
  ".css": "text/css",
  ".html": "text/html",
  ".js": "text/javascript",
  ".svg": "image/svg+xml",
};

/** The HTML of each page, by the path of its URL. */
export const SITE_PAGES: ReadonlyMap<string, string> = new Map(
  readdirSync(HTML, { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".html") && name !== "404.html")
    .map((name) => [`/${name}`, readFileSync(join(HTML, name), "utf8")]),
);

export function withIndex(path: string): string {
  return path.endsWith("/") ? `${path}index.html` : path;
}

/** Serves the site on loopback until the process ends, and returns its origin. */
export async function serveSite(): Promise<string> {
  const server = createServer((request, response) => {
    const file = join(HTML, withIndex(new URL(request.url!, "http://localhost").pathname));
    // Not 404, which `withPage` tolerates.
    if (!existsSync(file)) return response.writeHead(410).end();
    const type = CONTENT_TYPES[extname(file)] ?? "application/octet-stream";
    response.writeHead(200, { "content-type": type, "cache-control": "max-age=600" });
    return response.end(readFileSync(file));
  });
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}
