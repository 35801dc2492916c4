/** A recorded section states the machine and the peer only once. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { comparison, rowsOfSection } from "../../../bench/headlines/recorded.ts";
import { withRecording } from "../../../bench/record.ts";

function recorded(output: string): string {
  const machine = ["2 cores", "Node v24"];
  const run = { name: "work", command: "bench", date: "2026-12-20", commit: "abc1234", machine, output };
  return withRecording("# Figures\n", run);
}

function tableWith(secondPeer: string): string {
  return [
    "| benchmark | unit | Sundial | peer | ratio |",
    "| - | - | -: | -: | -: |",
    "| put | 1/s | 2,000 | etcd 3.7 1,000 | 2.00x |",
    `|   memory | MiB | 50.0 | ${secondPeer} | - |`,
  ].join("\n");
}

test("the notes of a run keep everything but the machine", () => {
  assert.ok(
    recorded("Measured: 2 cores\n          Node v24\n          etcd 3.7.5").endsWith(
      "```\netcd 3.7.5\n```\n",
    ),
  );
  assert.ok(recorded("Measured: 2 cores\n          Node v24").endsWith("2 cores, Node v24:\n"));
});

test("a table's only peer is named in the heading, and the headlines still find its figures", () => {
  const page = recorded(tableWith("-"));
  const rows = rowsOfSection(page, "work");
  assert.equal(rows[0], ["benchmark", "unit", "Sundial", "etcd 3.7", "ratio"]);
  assert.equal(rows[2], ["put", "1/s", "2,000", "1,000", "2.00x"]);
  assert.equal(comparison("put")(rows), { sundial: "2,000", etcd: "1,000", ratio: 2 });
  assert.match(page, "\n|   memory ");
});

test("a table with several peers names them in its rows", () => {
  const table = tableWith("a tenth 5.00");
  assert.ok(recorded(table).endsWith(`${table}\n`));
});

test.run();
