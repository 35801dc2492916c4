/**
 * `npm run record [-- SECTION…]`: measures what is still missing for this commit and machine, and writes each section to
 * its page. The headline table and the README's chart follow those pages.
 */
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describeMachine } from "../harness/machine.ts";
import { ROOT } from "../harness/workers.ts";
import { headlinePages } from "../headlines/pages.ts";
import { measure } from "./measure.ts";
import { formatSection, pageWith } from "./page.ts";
import { type Conditions, SavedRuns } from "./saved-runs.ts";
import { PAGES, REGULAR_SECTIONS, type Section } from "./sections.ts";

const RESULTS = join(ROOT, "bench", "results");
const SECTIONS = PAGES.flatMap(({ sections }) => sections);

/** @throws Error if the code has uncommitted changes. Documents may have some, because a recording writes them. */
function currentCommit(): string {
  const git = (...args: string[]): string =>
    execFileSync("git", args, { cwd: ROOT, encoding: "utf8" }).trimEnd();
  const changes = git("status", "--porcelain", "--", ":!*.md", ":!docs");
  if (changes !== "") throw new Error(`commit these changes first:\n${changes}`);
  return git("rev-parse", "--short=8", "HEAD");
}

function sectionNamed(name: string): Section {
  const section = SECTIONS.find((one) => one.name === name);
  if (section === undefined) throw new Error(`unknown section "${name}"; choose from ${namesOf(SECTIONS)}`);
  return section;
}

function namesOf(sections: readonly Section[]): string {
  return sections.map(({ name }) => name).join(", ");
}

async function complete(section: Section, saved: SavedRuns, { commit }: Conditions): Promise<void> {
  const requireSameCode = (): void => {
    if (currentCommit() !== commit) throw new Error(`the checkout has left commit ${commit}`);
  };
  while (!saved.isComplete(section)) {
    console.error(`... recording ${section.name}, run ${saved.of(section).length + 1}`);
    requireSameCode();
    const run = await measure(section, RESULTS);
    requireSameCode();
    saved.add(section, run);
  }
}

function write(section: Section, saved: SavedRuns, conditions: Conditions): void {
  const page = PAGES.find(({ sections }) => sections.includes(section))!;
  const path = join(ROOT, page.path);
  const text = formatSection(section, conditions, saved.of(section));
  writeFileSync(path, pageWith(page, readFileSync(path, "utf8"), section, text));
  console.log(`Wrote ${section.name} of commit ${conditions.commit} to ${page.path}.`);
}

function reportFailure(message: string): void {
  console.error(message);
  process.exitCode = 1;
}

async function main(names: readonly string[]): Promise<void> {
  const selected = names.length === 0 ? REGULAR_SECTIONS : names.map(sectionNamed);
  const conditions: Conditions = { commit: currentCommit(), machine: describeMachine() };
  execFileSync("npm", ["run", "--silent", "build", "--", "--if-needed"], { cwd: ROOT, stdio: "inherit" });
  const saved = new SavedRuns(RESULTS, conditions);
  for (const section of selected) {
    try {
      await complete(section, saved, conditions);
      write(section, saved, conditions);
    } catch (error) {
      reportFailure(`${section.name} is not recorded: ${(error as Error).message}`);
    }
  }
  for (const [path, contents] of Object.entries(headlinePages(ROOT)))
    writeFileSync(join(ROOT, path), contents);
}

for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => process.exit(1));
await main(process.argv.slice(2)).catch((error: Error) => reportFailure(error.message));
