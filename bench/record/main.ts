/**
 * `npm run record [-- SECTION…]`: measures what is still missing for this commit and machine. It writes each page of
 * figures whose sections are all complete. The headline table and the README's chart follow the store figures.
 */
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describeMachine } from "../harness/machine.ts";
import { ROOT } from "../harness/workers.ts";
import { headlinePages } from "../headlines/pages.ts";
import { measure } from "./measure.ts";
import { formatPage } from "./page.ts";
import { type Conditions, SavedRuns } from "./saved-runs.ts";
import { PAGES, type Page, type Section } from "./sections.ts";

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

function writePage(page: Page, saved: SavedRuns, conditions: Conditions): void {
  const incomplete = page.sections.filter((section) => !saved.isComplete(section));
  if (incomplete.length > 0) {
    console.log(`${page.path} was not written. Run npm run record again to measure ${namesOf(incomplete)}.`);
    return;
  }
  writeFileSync(
    join(ROOT, page.path),
    formatPage(page, conditions, (section) => saved.of(section)),
  );
  console.log(`Wrote the figures of commit ${conditions.commit} to ${page.path}.`);
}

function reportFailure(message: string): void {
  console.error(message);
  process.exitCode = 1;
}

async function main(names: readonly string[]): Promise<void> {
  const selected = names.length === 0 ? SECTIONS : names.map(sectionNamed);
  const conditions: Conditions = { commit: currentCommit(), machine: describeMachine() };
  execFileSync("npm", ["run", "--silent", "build", "--", "--if-needed"], { cwd: ROOT, stdio: "inherit" });
  const saved = new SavedRuns(RESULTS, conditions);
  for (const section of selected)
    await complete(section, saved, conditions).catch((error: Error) =>
      reportFailure(`${section.name} is not recorded: ${error.message}`),
    );
  for (const page of PAGES)
    if (page.sections.some((section) => selected.includes(section))) writePage(page, saved, conditions);
  for (const [path, contents] of Object.entries(headlinePages(ROOT)))
    writeFileSync(join(ROOT, path), contents);
}

for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => process.exit(1));
await main(process.argv.slice(2)).catch((error: Error) => reportFailure(error.message));
