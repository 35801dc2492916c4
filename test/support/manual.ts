import { readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "./child-programs.ts";

/** Returns the code blocks that follow a heading in a page of the manual. */
export function commandsUnder(heading: string, page: string = "operations/deployment.md"): string[] {
  const [, rest] = readFileSync(join(ROOT, "docs", page), "utf8").split(`# ${heading}\n`);
  return [...rest!.matchAll(/^```(\w*)\n(.*?)^```$/gms)]
    .filter(([, language]) => language !== "text")
    .map(([, , commands]) => commands!);
}
