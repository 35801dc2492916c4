/** Finds the commands and HTTP routes of a release that no recording covers. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "yaml";
import { ROOT } from "../../../support/child-programs.ts";
import type { HttpRequest } from "../http-transcript.ts";
import type { Release } from "../release.ts";

const TASKS = join(ROOT, "test/system/compatibility/tasks/tasks.sh");
const METHODS: readonly string[] = ["get", "head", "put", "post", "patch", "delete"];

async function packageFile(release: Release, path: string): Promise<string> {
  return readFileSync(join(await release.package(), path), "utf8");
}

/** Returns the first group of each match. Finding none means that the file's format has changed. */
async function namesIn(release: Release, path: string, pattern: RegExp): Promise<string[]> {
  const names = Array.from((await packageFile(release, path)).matchAll(pattern), ([, name]) => name!);
  if (names.length === 0) throw new Error(`${pattern} finds nothing in ${path} of ${release.version}`);
  return names;
}

/**
 * A command is covered by a line of the transcript, or by a step of the compatibility tasks, which run the kept package.
 * The tasks have the other programs, and the commands that need a shell, certificates or a second process.
 */
export async function uncoveredCommands(
  release: Release,
  recorded: readonly (readonly string[])[],
): Promise<string[]> {
  const headings = await namesIn(release, "man/man1/kv_client.1", /^\.SS (kv_client(?: [a-z][a-z\\-]*)+)/gm);
  const programs = Object.keys(JSON.parse(await packageFile(release, "package.json")).bin);
  const tasks = readFileSync(TASKS, "utf8").replace(/^#.*/gm, "");
  const lines = [tasks, ...recorded.map((words) => `kv_client ${words.join(" ")}`)].join("\n");
  return [...programs, ...headings.map((heading) => heading.replaceAll("\\", ""))].filter(
    (command) => !new RegExp(`\\b${command}(?![\\w-])`).test(lines),
  );
}

/** The routes are those of the OpenAPI description, and the probes and metrics beside the API. */
export async function uncoveredRoutes(release: Release, recorded: readonly HttpRequest[]): Promise<string[]> {
  const paths: Record<string, object> = parse(await packageFile(release, "idl/openapi.yaml")).paths;
  const apiRoutes = Object.entries(paths).flatMap(([path, item]) =>
    METHODS.filter((method) => method in item).map((method) => `${method.toUpperCase()} /v1${path}`),
  );
  const sitePaths = await namesIn(release, "dist/kv/front/http/site.js", /\bpath === "(\/[^"]*)"/g);
  // `{url}` stands for the address of a place in a lock's queue.
  const requests = recorded.map(([line]) => line.replace("{url}", "/v1/places/PLACE").split("?")[0]!);
  return [...apiRoutes, ...sitePaths.map((path) => `GET ${path}`)].filter((route) => {
    const pattern = new RegExp(`^${route.replace(/\{\w+\}/g, ".+")}$`);
    return !requests.some((request) => pattern.test(request));
  });
}
