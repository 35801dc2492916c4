/**
 * `npm run record -- NAME COMMAND…`: runs a measurement and writes its results to a page in bench/, with the command, the date,
 * the commit and the machine. An existing section of the same name is replaced. The headline table and the README's chart are then
 * generated again.
 *
 * npm run record -- codec npm run bench -- codec
 */
import { execFileSync, spawn } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { describeMachine } from "./harness/machine.ts";
import { formatRows } from "./harness/table.ts";
import { ROOT } from "./harness/workers.ts";
import { headlinePages } from "./headlines/pages.ts";

const STORE_PAGE = join(ROOT, "bench", "store-figures.md");
const TOOLKIT_PAGE = join(ROOT, "bench", "toolkit-figures.md");

/** Returns the path of the page that has the section `name`. A new section goes to the store's page. */
export function pageFor(name: string): string {
  return readFileSync(TOOLKIT_PAGE, "utf8").includes(`\n## ${name}\n`) ? TOOLKIT_PAGE : STORE_PAGE;
}

/** What a run came to. */
export interface Recording {
  readonly name: string;
  readonly command: string;
  /** As in 2026-12-20. */
  readonly date: string;
  readonly commit: string;
  readonly machine: readonly string[];
  readonly output: string;
}

/** The results among all that a command prints: its tables, and its last paragraph. */
export function resultsIn(output: string): string[] {
  const paragraphs = output
    .split(/\n{2,}/)
    .map((text) => text.replace(/^(?:>|Saved:) .*$/gm, "").trim())
    .filter((text) => text !== "");
  return paragraphs.filter((text, at) => text.startsWith("|") || at === paragraphs.length - 1);
}

/** Targets are the project's own, and mean nothing to a reader. */
function withoutTargets(table: string): string {
  const rows = table.split("\n").map((row) => row.split("|"));
  const at = rows[0]!.findIndex((title) => title.trim() === "target");
  return at === -1 ? table : rows.map((cells) => `${cells.slice(0, at).join("|")}|`).join("\n");
}

/** Moves the peer's name from the rows of a result table to its heading, if all rows have the same peer. */
function withPeerInHeading(table: string): string {
  const [headings = [], , ...rows] = rowsOfTable(table);
  const column = headings.indexOf("peer");
  if (column === -1) return table;
  const cells = rows.map((row) => row[column]!.split(" "));
  const names = new Set(cells.map((words) => words.slice(0, -1).join(" ")).filter((name) => name !== ""));
  if (names.size !== 1) return table;
  const figures = rows.map((row, at) => row.with(column, cells[at]!.at(-1)!));
  return formatRows(
    [headings.with(column, [...names][0]!), ...figures],
    new Set([column - 1, column, column + 1]),
  );
}

/** Splits a table into cells. A cell keeps its indentation, which marks a row as a detail of the row above. */
function rowsOfTable(table: string): string[][] {
  return table.split("\n").map((line) =>
    line
      .split("|")
      .slice(1, -1)
      .map((cell, column) => (column === 0 ? cell.slice(1).trimEnd() : cell.trim())),
  );
}

/** Removes the lines that describe the machine, because the first line of a section already does that. */
function withoutMachine(text: string, machine: readonly string[]): string {
  const lines = text.split("\n");
  const notes = lines.map((line) => line.replace(/^Measured:/, "").trim());
  if (!machine.every((line) => notes.includes(line))) return text;
  return notes.filter((line) => !machine.includes(line)).join("\n");
}

function sectionOf({ name, command, date, commit, machine, output }: Recording): string {
  const results = resultsIn(output).flatMap((text) => {
    if (text.startsWith("|")) return [withPeerInHeading(withoutTargets(text))];
    const notes = withoutMachine(text, machine);
    return notes === "" ? [] : [`\`\`\`\n${notes}\n\`\`\``];
  });
  const about = `${date}, commit \`${commit}\`, ${machine.join(", ")}:`;
  return [`## ${name}`, `    ${command}`, about, ...results].join("\n\n");
}

/** The page with a section for the run, in the place of an earlier one or at the end. */
export function withRecording(page: string, recording: Recording): string {
  const sections = page.trimEnd().split(/\n\n(?=## )/);
  const before = sections.findIndex((section) => section.startsWith(`## ${recording.name}\n`));
  if (before === -1) sections.push(sectionOf(recording));
  else sections[before] = sectionOf(recording);
  return `${sections.join("\n\n")}\n`;
}

/** @returns what it printed; it is shown meanwhile, too */
function run([file, ...args]: readonly string[]): Promise<string> {
  const child = spawn(file!, args, { stdio: ["inherit", "pipe", "inherit"] });
  let output = "";
  child.stdout.setEncoding("utf8").on("data", (text: string) => {
    output += text;
    process.stdout.write(text);
  });
  return new Promise((resolve, reject) => {
    child.on("error", reject);
    child.on("close", (code) => {
      if (code === 0) resolve(output);
      else reject(new Error(`the command has failed (${code}): nothing is recorded`));
    });
  });
}

async function main([name, ...command]: readonly string[]): Promise<void> {
  if (name === undefined || command.length === 0)
    throw new Error(
      "say npm run record -- NAME COMMAND…, such as npm run record -- codec npm run bench -- codec",
    );
  const git = (...args: string[]): string =>
    execFileSync("git", args, { cwd: ROOT, encoding: "utf8" }).trim();
  // Documents change no figure, and the previous recording has changed one of them.
  const isDirty = git("status", "--porcelain", "--", ":!*.md", ":!docs") !== "";
  const commit = `${git("describe", "--always")}${isDirty ? "-dirty" : ""}`;
  const output = await run(command);
  const date = new Date().toISOString().slice(0, "2026-12-20".length);
  const recording = { name, command: command.join(" "), date, commit, machine: describeMachine(), output };
  const page = pageFor(name);
  writeFileSync(page, withRecording(readFileSync(page, "utf8"), recording));
  for (const [path, contents] of Object.entries(headlinePages(ROOT)))
    writeFileSync(join(ROOT, path), contents);
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  await main(process.argv.slice(2)).catch((error: Error) => {
    console.error(error.message);
    process.exitCode = 1;
  });
}
