/** Formats the runs of a recording as a page of figures. */
import type { Comparison } from "../harness/comparison.ts";
import { median } from "../harness/median.ts";
import { formatNumber, formatRows } from "../harness/table.ts";
import { sectionText } from "../headlines/recorded.ts";
import type { Conditions, Run } from "./saved-runs.ts";
import type { Page, Section } from "./sections.ts";

/** A row with fewer rounds shows only Sundial's own figure. */
const RATIO_ROUNDS_MIN = 3;
/** The name and the unit. */
const TEXT_COLUMNS = 2;

type Column = readonly [heading: string, cell: (row: Comparison) => string];

/**
 * Returns a page in which one section has new figures. The other sections keep their text.
 * @param earlier  the page's current text
 */
export function pageWith(
  { title, sections }: Page,
  earlier: string,
  changed: Section,
  changedText: string,
): string {
  const texts = sections.map((section) =>
    section === changed ? changedText : sectionText(earlier, section.name),
  );
  const paragraphs = [
    `# ${title}`,
    "`npm run record` generates this page, so do not edit it. [Benchmarks](README.md) describes the workloads, and\n" +
      "[Figures](../docs/reference/figures.md#how-to-read-the-results) explains the columns.",
    ...texts.filter((text) => text !== undefined),
  ];
  return `${paragraphs.join("\n\n")}\n`;
}

export function formatSection(
  section: Section,
  { commit, machine }: Conditions,
  runs: readonly Run[],
): string {
  const settings = new Set(
    runs.flatMap(({ measured }) => measured).filter((line) => !machine.includes(line)),
  );
  return [
    `## ${section.name}`,
    `    npm run bench -- ${section.args}`,
    `Commit \`${commit}\`, ${runs.at(-1)!.date}, on ${machine.join(", ")}.`,
    ...formatResults(section, runs, machine),
    ...(settings.size > 0 ? [fenced([...settings].join("\n"))] : []),
  ].join("\n\n");
}

function formatResults(section: Section, runs: readonly Run[], machine: readonly string[]): string[] {
  const { name, rows, note } = section;
  if (rows === undefined) {
    return runs
      .flatMap(({ output }) => output.trim().split(/\n{2,}/))
      .filter((text) => text !== machine.join("\n"))
      .map((text) => (text.startsWith("|") ? text : fenced(text)));
  }
  const selected = withAllRounds(runs).filter(({ benchmark }) => rows.test(benchmark));
  if (selected.length === 0) throw new Error(`no row of ${name} matches ${rows}`);
  const rounds = commonRounds(selected);
  const foot = [rounds === undefined ? undefined : `Rounds: ${rounds}.`, note];
  return [formatTable(section, selected), ...foot.filter((text) => text !== undefined)];
}

/** Returns the number of rounds if all rows have the same. It is then stated once, and not in a column. */
function commonRounds(rows: readonly Comparison[]): number | undefined {
  const rounds = rows[0]!.sundial.length;
  return rows.every(({ sundial }) => sundial.length === rounds) ? rounds : undefined;
}

/** Joins the rounds of several runs, which must have the same rows. */
function withAllRounds(runs: readonly Run[]): Comparison[] {
  return runs[0]!.results.map((row, at) => {
    const same = runs.map(({ results }) => {
      if (results[at]?.benchmark !== row.benchmark) throw new Error(`a run lacks the row "${row.benchmark}"`);
      return results[at];
    });
    return {
      ...row,
      sundial: same.flatMap(({ sundial }) => sundial),
      peer: same.flatMap(({ peer }) => peer),
    };
  });
}

function formatTable({ omitsOwnFigures }: Section, rows: readonly Comparison[]): string {
  const columns: Column[] = [
    ["benchmark", ({ benchmark }) => benchmark],
    ["unit", ({ unit }) => unit],
  ];
  if (!omitsOwnFigures) columns.push(["Sundial", ({ sundial }) => formatMedian(sundial)]);
  if (rows.some(isCompared)) columns.push(...peerColumns(rows));
  if (commonRounds(rows) === undefined) columns.push(["rounds", ({ sundial }) => String(sundial.length)]);
  return formatRows(
    [columns.map(([heading]) => heading), ...rows.map((row) => columns.map(([, cell]) => cell(row)))],
    new Set([...columns.keys()].slice(TEXT_COLUMNS)),
  );
}

/** A table's only peer is named in the heading. Several peers are named in their rows. */
function peerColumns(rows: readonly Comparison[]): Column[] {
  const names = [...new Set(rows.filter(isCompared).map(({ peerName }) => peerName))];
  const peerCell = (row: Comparison): string => {
    if (!isCompared(row)) return "-";
    return names.length === 1 ? formatMedian(row.peer) : `${row.peerName} ${formatMedian(row.peer)}`;
  };
  return [
    [names.length === 1 ? names[0]! : "peer", peerCell],
    ["ratio", (row) => (hasRatio(row) ? `${formatNumber(median(row.sundial)! / median(row.peer)!)}x` : "-")],
    ["range", (row) => (hasRatio(row) ? formatRange(row) : "-")],
  ];
}

function isCompared({ peer }: Comparison): boolean {
  return peer.length >= RATIO_ROUNDS_MIN;
}

function hasRatio(row: Comparison): boolean {
  return isCompared(row) && !row.peer.includes(0);
}

/** The lowest and the highest ratio of a single round. */
function formatRange({ sundial, peer }: Comparison): string {
  const ratios = peer.map((value, round) => sundial[round]! / value);
  return `${formatNumber(Math.min(...ratios))}–${formatNumber(Math.max(...ratios))}`;
}

function formatMedian(values: readonly number[]): string {
  const value = median(values)!;
  return Number.isInteger(value) ? value.toLocaleString("en-US") : formatNumber(value);
}

function fenced(text: string): string {
  return `\`\`\`\n${text}\n\`\`\``;
}
