import { test } from "uvu";
import * as assert from "uvu/assert";
import type { Comparison } from "../../../bench/harness/comparison.ts";
import { comparison, rowsOfSection } from "../../../bench/headlines/recorded.ts";
import { rivalsTable } from "../../../bench/headlines/rivals.ts";
import { formatSection, pageWith } from "../../../bench/record/page.ts";
import { type Run, SavedRuns } from "../../../bench/record/saved-runs.ts";
import type { Section } from "../../../bench/record/sections.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

const CONDITIONS = { commit: "abc1234", machine: ["2 cores", "Node v24"] };
const WORK: Section = { name: "work", args: "work --only=put", rows: /put|memory/ };
const PUT: Comparison = {
  benchmark: "put",
  unit: "1/s",
  sundial: [1_000, 2_000, 9_000],
  peer: [1_000, 500, 3_000],
  peerName: "etcd 3.7",
  target: { kind: "atLeast", ratio: 7 },
};

function runWith(...results: Comparison[]): Run {
  return { date: "2026-12-20", output: "", results, measured: [...CONDITIONS.machine, "etcd 3.7.5"] };
}

function pageOf(section: Section, ...runs: Run[]): string {
  return pageWith(
    { path: "", title: "Figures", sections: [section] },
    "",
    section,
    formatSection(section, CONDITIONS, runs),
  );
}

function tableOf(...runs: Run[]): string[][] {
  return rowsOfSection(pageOf(WORK, ...runs), "work").toSpliced(1, 1);
}

test("a ratio is the quotient of its columns, and targets and other rows stay out of the page", () => {
  assert.equal(tableOf(runWith(PUT, { ...PUT, benchmark: "get" })), [
    ["benchmark", "unit", "Sundial", "etcd 3.7", "ratio", "range"],
    ["put", "1/s", "2,000", "1,000", "2.00x", "1.00–4.00"],
  ]);
  assert.throws(() => tableOf(runWith({ ...PUT, benchmark: "get" })), /no row of work/);
});

test("a ratio needs three rounds, which may come from several runs", () => {
  const round = runWith({ ...PUT, sundial: [30], peer: [10] });
  assert.equal(tableOf(round, round)[1], ["put", "1/s", "30"]);
  assert.equal(tableOf(round, round, round)[1], ["put", "1/s", "30", "10", "3.00x", "3.00–3.00"]);
  assert.throws(() => tableOf(round, runWith()), /lacks the row "put"/);
});

test("the number of rounds is stated once, or for each row if the rows differ", () => {
  assert.match(pageOf(WORK, runWith(PUT, PUT)), "|\n\nRounds: 3.\n");
  const mixed = runWith(PUT, { ...PUT, sundial: [1], peer: [] });
  assert.equal(
    tableOf(mixed).map((row) => row.at(-1)),
    ["rounds", "3", "1"],
  );
  assert.not.match(pageOf(WORK, mixed), "Rounds:");
});

test("several peers are named in their rows, and a peer's zero gives no ratio", () => {
  const run = runWith(PUT, { ...PUT, benchmark: "  memory", peerName: "a tenth", peer: [0, 0, 0] });
  assert.equal(
    tableOf(run).map((row) => row.slice(3, 5)),
    [
      ["peer", "ratio"],
      ["etcd 3.7 1,000", "2.00x"],
      ["a tenth 0", "-"],
    ],
  );
  assert.match(pageOf(WORK, run), "\n|   memory ");
});

test("a page states the commit, the machine, each command and each setting once", () => {
  const page = pageOf(WORK, runWith(PUT), runWith(PUT));
  for (const text of ["abc1234", "2026-12-20", "2 cores", "npm run bench -- work --only=put", "etcd 3.7.5"])
    assert.is(page.split(text).length - 1, 1, text);
});

test("a new section replaces its earlier text, and the others keep their figures and commits", () => {
  const long = { ...WORK, name: "long" };
  const page = { path: "", title: "Figures", sections: [WORK, long, { ...WORK, name: "unmeasured" }] };
  const textAt = (section: Section, commit: string) =>
    formatSection(section, { ...CONDITIONS, commit }, [runWith(PUT)]);
  let text = pageWith(page, "", long, textAt(long, "first"));
  for (const commit of ["second", "third"]) text = pageWith(page, text, WORK, textAt(WORK, commit));
  assert.is(text.slice(text.indexOf("## ")), `${textAt(WORK, "third")}\n\n${textAt(long, "first")}\n`);
});

test("a section's note follows its table", () => {
  assert.match(pageOf({ ...WORK, note: "A note." }, runWith(PUT)), "Rounds: 3.\n\nA note.\n\n```\netcd");
});

test("a section that selects no rows has the command's own tables and text", () => {
  const page = pageOf(
    { name: "own", args: "own" },
    { ...runWith(), output: "\n| a |\n| - |\n\nsurvived\n\n2 cores\nNode v24\n" },
  );
  assert.match(page, "Node v24.\n\n| a |\n| - |\n\n```\nsurvived\n```\n\n```\netcd");
});

test("the headlines find their figures in a recorded page", () => {
  assert.equal(comparison("put")(tableOf(runWith(PUT))), {
    sundial: "2,000",
    etcd: "1,000",
    ratio: 2,
    roundRatios: [1, 4],
  });
  const rivals = runWith({ ...PUT, peerName: "NATS 2.15" }, { ...PUT, peerName: "bare Node" });
  const page = pageOf({ ...WORK, name: "rivals", omitsOwnFigures: true }, rivals);
  assert.not.match(page, "2,000");
  assert.match(rivalsTable(page), "| NATS 2.15 | bare Node |\n|---|--:|--:|\n| put | 2.00x | 2.00x |");
});

test("a recording resumes with the runs of the same commit and machine, and with no others", () => {
  const directory = scratchDirectory();
  const section = { ...WORK, runs: 2 };
  new SavedRuns(directory, CONDITIONS).add(section, runWith(PUT));
  const resumed = new SavedRuns(directory, CONDITIONS);
  assert.not.ok(resumed.isComplete(section));
  resumed.add(section, runWith());
  assert.ok(resumed.isComplete(section));
  assert.equal(resumed.of(section), [runWith(PUT), runWith()]);
  assert.equal(new SavedRuns(directory, { ...CONDITIONS, commit: "def5678" }).of(section), []);
  assert.equal(new SavedRuns(directory, { ...CONDITIONS, machine: ["4 cores"] }).of(section), []);
});

test.run();
