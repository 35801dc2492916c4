import { basename } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { pageFor, type Recording, resultsIn, withRecording } from "../../../bench/record.ts";

const RUN: Recording = {
  name: "torture",
  command: "npm run torture -- --minutes 5",
  date: "2026-12-20",
  commit: "abc1234",
  machine: ["2 cores", "Node v20"],
  output: "> npm\n\nround 1\nround 2\n\n4 faults, 0 broken promises\n",
};

test("of what a command prints, tables and the last paragraph are results", () => {
  const bench = "... warming up\n\n| a | b |\n| - | - |\n\nMeasured: 2 cores\nSaved:    /tmp/x.json\n";
  assert.equal(resultsIn(bench), ["| a | b |\n| - | - |", "Measured: 2 cores"]);
  assert.equal(resultsIn(RUN.output), ["4 faults, 0 broken promises"]);
});

test("targets and verdicts stay out of the page", () => {
  const output = "| ratio | target | |\n| - | - | - |\n| 2x | >= 3x | short |";
  assert.ok(withRecording("", { ...RUN, output }).endsWith("\n| ratio |\n| - |\n| 2x |\n"));
});

test("a run is a section of the page, and takes the place of the one before", () => {
  const first = withRecording("# Figures\n\nWhat was measured.\n", RUN);
  assert.is(
    first,
    `# Figures

What was measured.

## torture

    npm run torture -- --minutes 5

2026-12-20, commit \`abc1234\`, 2 cores, Node v20:

\`\`\`
4 faults, 0 broken promises
\`\`\`
`,
  );
  const both = withRecording(first, { ...RUN, name: "codec", output: "fast" });
  const again = withRecording(both, { ...RUN, output: "5 faults" });
  assert.ok(again.indexOf("5 faults") < again.indexOf("## codec"));
  assert.not.match(again, "4 faults");
});

test("a run is recorded on the page that already has its section, or else in store-figures.md", () => {
  assert.is(basename(pageFor("codec")), "toolkit-figures.md");
  assert.is(basename(pageFor("cluster")), "store-figures.md");
  assert.is(basename(pageFor("a-new-benchmark")), "store-figures.md");
});

test.run();
